import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect, open, serve, setup, showContainersAsRunning } from "./harness.js";

const EXPORT = "cronjobs/batch/shop/export";

test("the printed address unlocks logs, for this port only", async (t) => {
  const { url, urlWithToken } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, url + EXPORT);
  await page.getByText("Logs are locked").waitFor();
  await inspect(page, "locked");

  await page.goto(urlWithToken);
  await page.getByText("OOMKilled").waitFor();
  assert.equal(page.url(), url);
  await inspect(page, "causes");
  await page.getByRole("link", { name: "shop/export" }).click();
  const log = page.getByRole("region", { name: "Log", exact: true });
  await log.getByText('red <img src=x onerror="alert(1)">\\u202e').waitFor();
  assert.equal(await log.locator("*").count(), 0);
  assert.ok(await log.evaluate((it) => it.scrollTop > 0), "it starts at the end");
  await inspect(page, "logs");

  const other = await serve(t, { kubeconfig: setup.failures });
  const request = page.waitForRequest((it) => it.resourceType() === "fetch" && it.url() === other.url + EXPORT);
  await page.goto(other.url + EXPORT);
  const headers = await (await request).allHeaders();
  assert.deepEqual([headers.authorization, headers.cookie, headers.referer], [undefined, undefined, undefined]);
});

test("the keyboard chooses a log, and updates keep it", async (t) => {
  const { url, urlWithToken } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, urlWithToken.replace(url, url + EXPORT));
  await page.getByText("exported row 1200").waitFor();
  await page.getByLabel("Container").focus();
  await page.keyboard.press("ArrowUp");
  await page.getByText("The log is empty").waitFor();
  await page.keyboard.press("ArrowUp");
  await page.getByText("the first attempt").waitFor();
  const clock = await page.locator("#clock").innerText();
  await page.locator("#clock", { hasNotText: clock }).waitFor();
  await page.keyboard.press("Tab");
  assert.equal(await page.locator(":focus").innerText(), "the first attempt\n");
});

test("events are below the runs, and Normal ones stay unfolded through updates", async (t) => {
  const { url } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, url + EXPORT);
  await page.locator("#runs ~ #events").getByText("Probe failed").waitFor();
  const normal = page.getByText("The image is present");
  assert.equal(await normal.isVisible(), false);
  await page.getByText("1 Normal event").click();
  const clock = await page.locator("#clock").innerText();
  await page.locator("#clock", { hasNotText: clock }).waitFor();
  assert.equal(await normal.isVisible(), true);
});

test("a deleted Job leaves its output as text, its links and its days", async (t) => {
  const { url, urlWithToken } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, urlWithToken.replace(url, `${url}cronjobs/batch/shop/invoices`));
  await page.getByText("password authentication failed").waitFor();
  assert.equal(await page.locator("#output *").count(), 0);
  assert.equal(await page.getByRole("link", { name: "runbook" }).getAttribute("href"), "https://wiki.example/invoices");
  await page.getByRole("img", { name: "0 succeeded, 0 failed, 3 missed" }).waitFor();
  await inspect(page, "kept");
});

test("the search finds the zone and the error line of a row", async (t) => {
  const page = await open(t, (await serve(t, { kubeconfig: setup.failures })).urlWithToken);
  await page.getByText("password authentication failed").waitFor();
  for (const [words, name] of [
    ["Kolkata", "shop/archive"],
    ["password authentication", "shop/invoices"],
  ]) {
    await page.getByRole("searchbox").fill(words);
    await page.locator("tbody tr:only-child", { hasText: name }).waitFor();
  }
});

test("the page says that it is not updating a clicked command", async (t) => {
  const page = await open(t, (await serve(t, { kubeconfig: setup.failures })).url + EXPORT);
  await page.locator(".command").click();
  await page.route(page.url(), async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, body: (await response.text()).replaceAll(/export-\d+/g, "export-next") });
  });
  await page.locator("#job-title", { hasText: "export-next" }).waitFor();
  assert.equal(await page.locator("#status").innerText(), "Not updating selected text");
  await page.locator("#job-title").click();
  await page.locator(".command", { hasText: "export-next" }).waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("the page says that it is not updating a selected log", async (t) => {
  const { url, urlWithToken } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, "about:blank");
  let body = "first line";
  await page.route(/\/logs\?/, (route) => route.fulfill({ body }));
  await showContainersAsRunning(page, url + EXPORT);
  await page.goto(urlWithToken.replace(url, url + EXPORT));
  await page.getByText("first line").selectText();
  body = "second line";
  await page.getByText("Not updating selected text").waitFor();
  await page.evaluate(() => getSelection()?.removeAllRanges());
  await page.getByText("second line").waitFor();
  await page.getByText("Connected", { exact: true }).waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });
});
