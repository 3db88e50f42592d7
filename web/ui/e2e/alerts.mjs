// The life of a rule, from a query to its deletion, against any needle: it is sent the records.
//
//   NEEDLE_URL=http://127.0.0.1:7117 npm run alerts
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { api, assertAccessible, assertFits, base, browser, onPage, poll } from "./browser.mjs";

// Each run has a batch and rules of its own: the server may know those of another.
const batch = `b${randomBytes(4).toString("hex")}`;
const [NAME, RENAMED, OTHER] = ["<b>a/b?</b>", "renamed", "other"].map((it) => `${batch} ${it}`);
const QUERY = `batch:${batch} | count() by service | where count>1`;
const HOSTILE = '<img src=x onerror="alert(1)"><script>alert(2)</script>';

async function send(method, path, body) {
  const response = await fetch(`${base}/api/v1/${path}`, {
    method,
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  assert.ok(response.ok, `${path}: ${await response.text()}`);
}

const pathOf = (name) => `alerts/rules/${encodeURIComponent(name)}`;
const field = (page, name) => page.getByRole("textbox", { name, exact: true });
const button = (page, name) => page.getByRole("button", { name, exact: true });
const region = (page, name) => page.getByRole("region", { name, exact: true });

async function ownRules() {
  const { rules } = await api("alerts/rules");
  return rules.map(({ rule }) => rule).filter(({ name }) => name.startsWith(batch));
}

async function assertUsable(page, name) {
  await assertFits(page, name);
  await assertAccessible(page, name);
}

async function create(page) {
  await page.goto(`${base}/explore?${new URLSearchParams({ q: QUERY, from: "1h" })}`);
  await page.getByRole("link", { name: "Create alert" }).click();
  assert.equal(await field(page, "Query").inputValue(), QUERY);
  await page.getByText("Each row of the table is an alert").waitFor();
  await field(page, "Window").fill("30m");
  await button(page, "Preview").click();
  await page.getByText("1 alert would have fired").waitFor();
  await region(page, "Preview").getByText("service=shop", { exact: true }).waitFor();
  await field(page, "Every").fill("1s");
  await page.getByText("This preview is out of date").waitFor();
  await page.getByText("Delay, limit, labels and annotations").click();
  await field(page, "Limit").fill("7");
  await button(page, "Add annotation").click();
  await page.keyboard.type("runbook");
  await field(page, "Value of annotation 1").fill("one\ntwo");
  await assertUsable(page, "the editor");

  await field(page, "Name").fill(OTHER);
  await button(page, "Save").click();
  await page.getByRole("alert").getByText("another rule is named").waitFor();
  await field(page, "Name").fill(NAME);
  await page.keyboard.press("Enter");

  await page.getByRole("searchbox", { name: "Filter" }).fill(batch);
  await region(page, "Active").getByText(HOSTILE).first().waitFor();
  await region(page, "Active").getByRole("link", { name: NAME }).waitFor();
  assert.equal(await page.locator("main :is(img, script, b)").count(), 0);
  await assertUsable(page, "the lists");
  await region(page, "Active").getByRole("link", { name: "Explore" }).first().click();
  await page.waitForURL((url) => url.searchParams.get("q")?.includes(batch));
}

async function renameAndDelete(page, complaints) {
  const [rule, other] = await ownRules();
  assert.deepEqual([rule.limit, rule.annotations], [7, { runbook: "one\ntwo" }]);
  await page.goto(`${base}/alerts?${new URLSearchParams({ rule: NAME })}`);
  await field(page, "Query").fill("level:error (");
  await button(page, "Save").click();
  await page.getByRole("alert").getByText("^").waitFor();
  assert.match(complaints.pop(), /400/);
  await field(page, "Query").fill(QUERY);
  await field(page, "Name").fill(RENAMED);
  await button(page, "Save").click();
  await page.getByRole("searchbox", { name: "Filter" }).fill(batch);
  assert.deepEqual(await ownRules(), [other, { ...rule, name: RENAMED }]);

  await region(page, "Rules").getByRole("link", { name: RENAMED }).click();
  await button(page, "Delete").click();
  await assertUsable(page, "the question");
  assert.equal((await ownRules()).length, 2);
  await button(page, "Delete rule").click();
  await region(page, "Rules").waitFor();
  assert.deepEqual(await ownRules(), [other]);
}

async function fromOverview(page) {
  await page.goto(`${base}/overview?${new URLSearchParams({ q: QUERY, from: "1m" })}`);
  await page.getByRole("link", { name: "Create alert" }).click();
  assert.equal(await field(page, "Query").inputValue(), `batch:${batch}`);
  assert.ok(await page.getByRole("checkbox", { name: "Alert on causes" }).isChecked());
}

try {
  const time = new Date(Date.now() - 60_000).toISOString();
  const line = { time, batch, service: "shop", level: "error", message: HOSTILE };
  await send("POST", "logs", [line, line]);
  await poll("the records", async () => (await api("count", { q: `batch:${batch}` })).count === 2);
  await send("PUT", pathOf(OTHER), { name: OTHER, query: "batch:none", every: "1h" });

  await onPage("a rule is made from a query, previewed, and fires", create);
  await onPage("a rule is renamed and deleted on a phone", renameAndDelete, {
    viewport: { width: 390, height: 800 },
    colorScheme: "dark",
  });
  await onPage("Overview makes a rule on causes", fromOverview);
} finally {
  await browser.close();
  for (const { name } of await ownRules()) await send("DELETE", pathOf(name));
}
