import assert from "node:assert/strict";
import { test } from "node:test";
import { open, serve, suspend } from "./harness.js";

test("the keyboard leads from a search to a CronJob and back", async (t) => {
  const { url } = await serve(t);
  const page = await open(t, `${url}?sort=name`);
  await page.locator("table").waitFor();
  await page.keyboard.type("/sop/");
  for (const key of ["Home", "ArrowRight"]) await page.keyboard.press(key);
  await page.getByText("No CronJob matches").waitFor();
  await page.keyboard.type("h");
  await page.getByText("1–4 of 4").waitFor();
  assert.equal(page.url(), `${url}?q=shop%2F&sort=name`);
  for (const key of ["ArrowDown", "j", "j", "k", "Enter"]) await page.keyboard.press(key);
  await page.waitForURL(/shop\/backup/);
  await page.goBack();
  assert.equal(await page.getByRole("searchbox").inputValue(), "shop/");
});

test("All CronJobs leads back to the same filters and zone", async (t) => {
  const overview = `${(await serve(t)).url}?namespace=shop&tz=Asia%2FTokyo&health=unhealthy`;
  const page = await open(t, overview);
  await page.getByRole("link", { name: "shop/backup" }).click();
  await page.locator("#runs [data-row]").last().click();
  await page.getByRole("link", { name: "Explain the newest run" }).click();
  await page.getByRole("link", { name: "All CronJobs" }).click();
  await page.getByRole("searchbox").waitFor();
  assert.equal(page.url(), overview);
});

test("an update that moves a row keeps its focus and its selection", async (t) => {
  const page = await open(t, `${(await serve(t)).url}?namespace=bulk`);
  const link = page.getByRole("link", { name: "batch-03" });
  await link.locator("b").selectText();
  await link.focus();
  await suspend("batch-03");
  await page.locator("tbody tr:first-child", { hasText: "batch-03" }).waitFor();
  assert.equal(await page.locator(":focus").innerText(), "bulk/batch-03");
  assert.equal(await page.evaluate(() => String(getSelection())), "batch-03");
  assert.equal(await page.locator("[data-row]").count(), 50);
});

test("the page says that it is not updating while selected text is held back", async (t) => {
  const page = await open(t, `${(await serve(t)).url}?q=batch-41`);
  await page.locator(".badge").selectText();
  await suspend("batch-41");
  await page.locator(".badge.idle").waitFor();
  assert.equal(await page.locator(".badge").innerText(), "Healthy");
  assert.equal(await page.locator("#status").innerText(), "Not updating selected text");
  await page.evaluate(() => getSelection()?.selectAllChildren(document.body));
  await page.waitForResponse(/batch-41/);
  assert.equal(await page.locator("#status").innerText(), "Not updating selected text");
  await page.evaluate(() => getSelection()?.removeAllRanges());
  await page.locator(".badge", { hasText: "Suspended" }).waitFor();
  assert.equal(await page.locator("#status").innerText(), "Connected");
});

test("an update above the viewport does not move what is in it", async (t) => {
  const page = await open(t, `${(await serve(t)).url}?namespace=bulk`);
  const row = page.getByRole("row", { name: "batch-25" });
  await row.evaluate((element) => element.scrollIntoView());
  const top = await row.evaluate((element) => element.getBoundingClientRect().top);
  await suspend("batch-55");
  await page.getByText("batch-55").waitFor();
  assert.ok(Math.abs(top - (await row.evaluate((element) => element.getBoundingClientRect().top))) < 2);
});

test("updates can be paused", async (t) => {
  const { url } = await serve(t);
  const page = await open(t, "about:blank");
  await page.clock.install();
  await page.goto(`${url}?q=batch-40`);
  await page.locator("table").waitFor();
  await page.getByRole("button", { name: "Pause updates" }).click();
  await suspend("batch-40");
  await page.clock.runFor(10000);
  assert.equal(await page.locator("#status").innerText(), "Not updating");
  assert.equal(await page.locator(".badge").innerText(), "Healthy");
  await page.getByRole("button", { name: "Resume updates" }).click();
  await page.locator(".badge", { hasText: "Suspended" }).waitFor();
});

test("paging, filters and sorting work without JavaScript", async (t) => {
  const page = await open(t, (await serve(t)).url, { javaScriptEnabled: false });
  await page.getByRole("link", { name: "Next page" }).click();
  await page.getByText("51–66 of 66").waitFor();
  await page.getByRole("link", { name: "Unhealthy 3" }).click();
  await page.waitForURL(/health=unhealthy/);
  await page.getByLabel("Namespace").selectOption("shop");
  await page.getByRole("button", { name: "Apply" }).click();
  await page.waitForURL(/namespace=shop/);
  await page.getByRole("link", { name: "CronJob", exact: true }).click();
  await page.waitForURL(/sort=name/);
  assert.deepEqual(await page.locator("[data-row]").allInnerTexts(), ["shop/backup", "shop/report"]);
});

test("the status follows the age of the page while a response is slow", async (t) => {
  const { url } = await serve(t);
  const page = await open(t, "about:blank");
  await page.clock.install();
  await page.goto(url);
  await page.locator("table").waitFor();
  const { promise: isReleased, resolve: release } = Promise.withResolvers();
  await page.route(url, async (route) => {
    await isReleased;
    await route.continue();
  });
  await page.clock.runFor(12000);
  await page.locator("#status", { hasText: /^Updated \d+ s ago$/ }).waitFor({ timeout: 5000 });
  release(undefined);
  await page.locator("#status", { hasText: "Connected" }).waitFor({ timeout: 20000 });
});

test("a chip keeps the text that was just typed", async (t) => {
  const { url } = await serve(t);
  const page = await open(t, url);
  await page.locator("table").waitFor();
  await page.route(`${url}?q=backup`, () => {});
  await page.getByRole("searchbox").fill("backup");
  await page.locator("#count-Unhealthy").click();
  await page.waitForURL(/health=unhealthy/);
  assert.equal(await page.getByRole("searchbox").inputValue(), "backup");
});
