import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect, open, serve, setup } from "./harness.js";

for (const [name, path, text] of [
  ["overview", "", "3 of 6 CronJobs need attention"],
  ["no-match", "?q=nothing", "No CronJob matches"],
  ["failing", "cronjobs/batch/shop/backup", "The disk is full"],
  ["overdue", "cronjobs/batch/shop/report", "inferred"],
  ["invalid", "cronjobs/batch/ml/markup", '<img src=x onerror="alert(1)">\\u202e'],
  ["unknown-job", "cronjobs/batch/shop/backup?job=backup-1", "No run with the Job backup-1"],
  ["not-found", "cronjobs/batch/shop/gone", "CronJob not found"],
]) {
  test(`the page "${name}" is accessible`, async (t) => {
    const { url } = await serve(t, { flags: ["-n", "shop,ml"] });
    const page = await open(t, url + path);
    await page.getByText(text).first().waitFor();
    await inspect(page, name);
  });
}

for (const [name, namespace, text] of [
  ["loading", "slow", "Loading CronJobs"],
  ["empty", "default", "No CronJobs"],
  ["forbidden", "ml", "No permission to read CronJobs"],
  ["jobs-forbidden", "shop", "Starts per minute"],
  ["unavailable", "failed", "CronJobs are unavailable"],
]) {
  test(`the state "${name}" is accessible`, async (t) => {
    const { url } = await serve(t, { flags: ["-n", namespace], kubeconfig: setup.restricted });
    const page = await open(t, url);
    await page.getByRole("heading", { name: text }).waitFor();
    await inspect(page, name);
  });
}

test("a disconnected page keeps its rows", async (t) => {
  const page = await open(t, setup.stale);
  await page.getByText("Stale since").waitFor();
  assert.equal(await page.locator("[data-row]").count(), 6);
  await inspect(page, "stale");
});

test("a page reports that the command has stopped, also after a restart with another address", async (t) => {
  const { url, stop } = await serve(t);
  const page = await open(t, `${url}?namespace=shop`);
  await page.locator("table").waitFor();
  assert.deepEqual(await stop(), [0, null]);
  await page.locator("#stopped").waitFor();
  assert.equal(await page.locator("[data-row]").count(), 4);
  await inspect(page, "stopped");
  await serve(t, { port: new URL(url).port });
  await page.waitForResponse((response) => response.status() === 404);
  assert.ok(await page.getByText("open the new address").isVisible());
  assert.equal(await page.locator("[data-row]").count(), 4);
});

test("unhealthy rows are in view without scrolling, on a laptop and on a phone", async (t) => {
  const page = await open(t, (await serve(t)).url, { viewport: { width: 1280, height: 800 } });
  await page.locator("table").waitFor();
  const rowsInView = () =>
    page
      .locator("tbody tr")
      .evaluateAll((rows) => rows.filter((row) => row.getBoundingClientRect().bottom <= innerHeight).length);
  assert.ok((await rowsInView()) >= 8);
  await page.setViewportSize({ width: 360, height: 720 });
  assert.ok((await rowsInView()) >= 1);
});
