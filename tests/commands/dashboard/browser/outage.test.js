import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { inspect, open, serve, setup, showContainersAsRunning } from "./harness.js";

/** @import { TestContext } from "node:test" */
/** @import { AddressInfo, Socket } from "node:net" */

/**
 * A TCP proxy for the API server at `api`. After `refuse` it closes every connection.
 * @param {TestContext} t
 * @param {string} api
 * @returns {Promise<{ flags: string[], refuse: () => void }>}
 */
async function proxy(t, api) {
  /** @type {Socket[]} */
  const sockets = [];
  let isRefusing = false;
  const server = createServer((client) => {
    if (isRefusing) {
      client.destroy();
      return;
    }
    const upstream = connect(Number(new URL(api).port), "127.0.0.1");
    for (const socket of [client, upstream]) sockets.push(socket.on("error", () => socket.destroy()));
    client.pipe(upstream).pipe(client);
  });
  const refuse = () => {
    isRefusing = true;
    for (const socket of sockets) socket.destroy();
  };
  t.after(() => {
    refuse();
    server.close();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {AddressInfo} */ (server.address());
  return { flags: ["-A", `--server=http://127.0.0.1:${port}`], refuse };
}

test("an outage keeps the attempts and the log beside one notice", async (t) => {
  const network = await proxy(t, setup.failuresApi);
  const { url, urlWithToken } = await serve(t, { flags: network.flags });
  const address = `${url}cronjobs/batch/shop/export`;
  const page = await open(t, "about:blank");
  await showContainersAsRunning(page, address);
  await page.goto(urlWithToken.replace(url, address));
  await page.getByText("exported row 1200").waitFor();
  network.refuse();
  await page.getByText("Stale since").waitFor();
  // Pods are read again after five updates.
  for (let update = 0; update < 5; update++) await page.waitForResponse(address);
  assert.equal(await page.locator("#attempts code").count(), 2);
  assert.match(await page.locator("#log").innerText(), /exported row 1200/);
  assert.equal(await page.locator(".notice:visible").count(), 1);
  assert.equal(await page.getByText("could not be read").count(), 0);
  await inspect(page, "outage");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("Stale is in view at every width, wherever the page is scrolled to", async (t) => {
  const page = await open(t, setup.stale);
  await page.getByText("Stale since").waitFor();
  for (const width of [360, 800, 1280]) {
    await page.setViewportSize({ width, height: 400 });
    await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
    const box = await page.locator("#status").boundingBox();
    assert.ok(box && box.y >= 0 && box.y + box.height <= 400, `${width}px`);
  }
});
