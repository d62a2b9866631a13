import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { inspect, open, serve, setup, showContainersAsRunning, suspend } from "./harness.js";

/** @import { TestContext } from "node:test" */
/** @import { AddressInfo, Socket } from "node:net" */

/**
 * A TCP proxy for the API server at `api`. After `refuse` it closes every connection. After `drop` it carries
 * nothing. `restore` carries new connections again, and closes the old ones on which the client has sent meanwhile.
 * @param {TestContext} t
 * @param {string} api
 * @returns {Promise<{ flags: string[], refuse: () => void, drop: () => void, restore: () => void }>}
 */
async function proxy(t, api) {
  /** @type {Socket[]} */
  const sockets = [];
  /** @type {Socket[]} */
  const clients = [];
  let isRefusing = false;
  let isDropping = false;
  const server = createServer((client) => {
    if (isRefusing) {
      client.destroy();
      return;
    }
    const upstream = connect(Number(new URL(api).port), "127.0.0.1");
    for (const socket of [client, upstream]) sockets.push(socket.on("error", () => socket.destroy()));
    clients.push(client);
    if (!isDropping) client.pipe(upstream).pipe(client);
  });
  const refuse = () => {
    isRefusing = true;
    for (const socket of sockets) socket.destroy();
  };
  const drop = () => {
    isDropping = true;
    for (const socket of sockets) socket.unpipe();
  };
  const restore = () => {
    isDropping = false;
    for (const client of clients) client.once("data", () => client.destroy()).resume();
  };
  t.after(() => {
    refuse();
    server.close();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {AddressInfo} */ (server.address());
  return { flags: ["-A", `--server=http://127.0.0.1:${port}`], refuse, drop, restore };
}

test("an outage keeps the attempts and the log beside one notice", async (t) => {
  const network = await proxy(t, setup.failuresApi);
  const { url } = await serve(t, { flags: network.flags });
  const address = `${url}cronjobs/batch/shop/export`;
  const page = await open(t, "about:blank");
  await showContainersAsRunning(page, address);
  await page.goto(address);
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

test("after dropped traffic, Connected comes with the changes that were missed", async (t) => {
  const network = await proxy(t, setup.api);
  const page = await open(t, `${(await serve(t, { flags: network.flags })).url}?q=batch-42`);
  await page.locator("table").waitFor();
  network.drop();
  await suspend("batch-42");
  await page.getByText("Stale since").waitFor();
  network.restore();
  await page.getByText("Connected", { exact: true }).waitFor();
  assert.equal(await page.locator(".badge").innerText(), "Suspended");
});

test("after a short loss of the connections, the page does not stay Connected without the changes", async (t) => {
  const network = await proxy(t, setup.api);
  const page = await open(t, `${(await serve(t, { flags: network.flags })).url}?q=batch-43`);
  await page.locator("table").waitFor();
  // Over HTTP/1.1, a watch that has just opened may have taken the probe's connection. Let it open another.
  for (let update = 0; update < 3; update++) await page.waitForResponse(/batch-43/);
  network.drop();
  await suspend("batch-43");
  network.restore();
  let connected = 0;
  while ((await page.locator(".badge").innerText()) !== "Suspended") {
    await page.waitForResponse(/batch-43/);
    if ((await page.locator("#status").innerText()) === "Connected") connected++;
    assert.ok(connected <= 7, "updates that said Connected");
  }
});
