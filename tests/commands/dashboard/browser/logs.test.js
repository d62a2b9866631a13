import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect, open, serve, setup, showContainersAsRunning } from "./harness.js";

const EXPORT = "cronjobs/batch/shop/export";

test("the printed address leads to the logs, and no other does", async (t) => {
  const { url } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, `${new URL(url).origin}/${EXPORT}`);
  await page.getByText("Open the whole address").waitFor();

  await page.goto(url);
  await page.getByText("OOMKilled").waitFor();
  await inspect(page, "causes");
  await page.getByRole("link", { name: "shop/export" }).click();
  const log = page.getByRole("region", { name: "Log", exact: true });
  await log.getByText('red <img src=x onerror="alert(1)">\\u202e').waitFor();
  assert.equal(await log.locator("*").count(), 0);
  assert.ok(await log.evaluate((it) => it.scrollTop > 0), "it starts at the end");
  await inspect(page, "logs");
});

test("a link to another site does not pass the address on", async (t) => {
  const { url } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, `${url}cronjobs/batch/shop/invoices`);
  await page.context().route("https://wiki.example/**", (route) => route.fulfill({ body: "runbook" }));
  const request = page.context().waitForEvent("request", (it) => it.url().startsWith("https://wiki.example/"));
  const popup = page.waitForEvent("popup");
  await page.getByRole("link", { name: "runbook" }).click();
  const headers = await (await request).allHeaders();
  assert.deepEqual([headers.referer, headers.cookie], [undefined, undefined]);
  assert.deepEqual(await (await popup).evaluate(() => [document.referrer, opener]), ["", null]);
});

test("the keyboard chooses a log, and updates keep it", async (t) => {
  const { url } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, url + EXPORT);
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
  const { url } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, `${url}cronjobs/batch/shop/invoices`);
  await page.getByText("password authentication failed").waitFor();
  assert.equal(await page.locator("#output *").count(), 0);
  assert.equal(await page.getByRole("link", { name: "runbook" }).getAttribute("href"), "https://wiki.example/invoices");
  await page.getByRole("img", { name: "0 succeeded, 0 failed, 3 missed" }).waitFor();
  await inspect(page, "kept");
});

test("the search finds the zone and the error line of a row", async (t) => {
  const page = await open(t, (await serve(t, { kubeconfig: setup.failures })).url);
  await page.getByText("password authentication failed").waitFor();
  for (const [words, name] of [
    ["Kolkata", "shop/archive"],
    ["volcano", "ml/train"],
    ["overdue", "shop/report"],
    ["password authentication", "shop/invoices"],
  ]) {
    await page.getByRole("searchbox").fill(words);
    await page.locator("tbody tr:only-child", { hasText: name }).waitFor();
  }
  const reloaded = await page.reload();
  assert.match((await reloaded?.text()) ?? "", /<b>invoices</);
});

test("the page says that it is not updating a selected log", async (t) => {
  const { url } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, "about:blank");
  let body = "first line";
  await page.route(/\/logs\?/, (route) => route.fulfill({ body }));
  await showContainersAsRunning(page, url + EXPORT);
  await page.goto(url + EXPORT);
  await page.getByText("first line").selectText();
  body = "second line";
  await page.getByText("Not updating selected text").waitFor();
  await page.evaluate(() => getSelection()?.removeAllRanges());
  await page.getByText("second line").waitFor();
  await page.getByText("Connected", { exact: true }).waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });
});
