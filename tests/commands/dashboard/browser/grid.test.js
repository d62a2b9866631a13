import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect, open, serve, setup } from "./harness.js";

test("the keyboard leads through the grid to a day and to a time", async (t) => {
  const { url } = await serve(t, { kubeconfig: setup.failures });
  const page = await open(t, `${url}cronjobs/batch/bulk/rollup`);
  const outstanding = page.getByRole("link", { name: /^rollup, .*Outstanding/ });
  await outstanding.focus();
  for (const key of ["ArrowRight", "ArrowUp", "ArrowLeft"]) await page.keyboard.press(key);
  assert.match((await page.locator(":focus").getAttribute("title")) ?? "", /^etl, .*Outstanding is the worst/);
  assert.equal(await page.locator("[data-cell]:not([tabindex])").count(), 2);
  await page.keyboard.press("Enter");
  await page.locator("#open-day").waitFor();
  await inspect(page, "grid");

  // On a phone, the grid begins with the newest days.
  const cell = await page.locator("[data-cell]").last().boundingBox();
  assert.ok(cell && cell.x > 0 && cell.x + cell.width <= 360 && cell.width >= 24);
  await page.getByRole("navigation", { name: "Times of etl" }).getByRole("link", { name: "Outstanding" }).click();
  await page.locator("#state", { hasText: "Outstanding" }).waitFor();
});
