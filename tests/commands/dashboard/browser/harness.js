// Starts dashboards and browser pages that end with their test. ../chromium.rs provides the API servers.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { after } from "node:test";
import axe from "axe-core";
import { chromium } from "playwright-core";

/** @import { TestContext } from "node:test" */
/** @import { BrowserContextOptions, Page } from "playwright-core" */

/** @type {Record<"chromium" | "binary" | "api" | "kubeconfig" | "restricted" | "failures" | "failuresApi" | "stale", string>} */
export const setup = JSON.parse(
  process.env.DASHBOARD_SETUP ?? assert.fail("run: cargo test --test commands chromium:: -- --ignored"),
);

const browser = await chromium.launch({
  executablePath: setup.chromium,
  // Playwright itself turns off background networking, component updates and sync.
  args: [
    "--disable-gpu",
    "--disable-quic",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  ],
});
after(() => browser.close());

/**
 * @param {TestContext} t
 * @param {{ flags?: string[], kubeconfig?: string, port?: string }} options
 * @returns {Promise<{ url: string, stop: () => Promise<unknown[]> }>}
 *   `stop` resolves to the exit code and signal.
 */
export async function serve(t, { flags = ["-A"], kubeconfig = setup.kubeconfig, port = "0" } = {}) {
  const args = ["dashboard", "--kubeconfig", kubeconfig, "--port", port, ...flags];
  const child = spawn(setup.binary, args, { env: {}, stdio: ["ignore", "pipe", "inherit"] });
  const exit = once(child, "exit");
  /** @returns {Promise<unknown[]>} */
  const stop = () => {
    child.kill("SIGINT");
    return exit;
  };
  t.after(stop);
  for await (const url of createInterface(child.stdout)) return { url, stop };
  return assert.fail("the dashboard printed no URL");
}

/**
 * Opens a page. A script error or a violation of the content security policy fails the test.
 * @param {TestContext} t
 * @param {string} url
 * @param {BrowserContextOptions} options
 * @returns {Promise<Page>}
 */
export async function open(t, url, options = {}) {
  const page = await browser.newPage(options);
  page.setDefaultTimeout(90000);
  /** @type {string[]} */
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => {
    if (message.type() === "error" && !message.text().startsWith("Failed to load")) errors.push(message.text());
  });
  t.after(async () => {
    await page.close();
    assert.deepEqual(errors, []);
  });
  await page.goto(url);
  return page;
}

/**
 * @param {string} name A CronJob in the namespace `bulk`.
 * @returns {Promise<void>}
 */
export async function suspend(name) {
  const response = await fetch(`${setup.api}/apis/batch/v1/namespaces/bulk/cronjobs/${name}`, {
    method: "PATCH",
    headers: { "content-type": "application/merge-patch+json" },
    body: JSON.stringify({ spec: { suspend: true } }),
  });
  assert.equal(response.status, 200);
}

/**
 * Makes the page at `url` load its log with every update, as it does while the container runs.
 * @param {Page} page
 * @param {string} url
 * @returns {Promise<void>}
 */
export async function showContainersAsRunning(page, url) {
  await page.route(url, async (route) => {
    const response = await route.fetch();
    const body = (await response.text()).replaceAll('data-running="false"', 'data-running="true"');
    await route.fulfill({ response, body });
  });
}

/**
 * Checks accessibility and width in both themes and on a phone. DASHBOARD_SCREENSHOTS names a folder for pictures.
 * @param {Page} page
 * @param {string} name
 * @returns {Promise<void>}
 */
export async function inspect(page, name) {
  await page.evaluate(axe.source);
  /** @type {["light" | "dark", number][]} */
  const screens = [
    ["light", 1280],
    ["dark", 1280],
    ["light", 360],
  ];
  for (const [colorScheme, width] of screens) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 720 });
    const folder = process.env.DASHBOARD_SCREENSHOTS;
    if (folder)
      await page.screenshot({
        path: `${folder}/${name}-${colorScheme}-${width}.png`,
        fullPage: true,
        caret: "initial",
      });
    /** @type {axe.Result[]} */
    const violations = await page.evaluate("axe.run({ resultTypes: ['violations'] }).then((it) => it.violations)");
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`);
    assert.deepEqual(found, [], `${colorScheme}, ${width}px: ${found}`);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
  }
}
