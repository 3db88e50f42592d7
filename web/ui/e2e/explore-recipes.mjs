// Runs the recipes of the manual that are more than a query. 40 of the 80 requests of shop fail.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { api, base, poll } from "./browser.mjs";

const read = (path) => readFile(new URL(path, import.meta.url), "utf8");
const manual = await read("../../../docs/recipes.md");

/** Returns the first block of code in a language below a heading. */
function block(heading, language) {
  const section = manual.split(`## ${heading}\n`)[1];
  return section.split(`\`\`\`${language}\n`)[1].split("```")[0];
}

async function send(method, path, value) {
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify(value);
  const response = await fetch(`${base}/api/v1/${path}`, { method, headers, body });
  assert.ok(response.ok, await response.text());
}

export async function errorBudget(page) {
  const { rows } = await api("aggregate", { q: block("An error budget", "text") });
  assert.deepEqual(rows, [[0.5, -499]]);

  const { panels } = JSON.parse(block("An error budget", "json"));
  await send("PUT", "boards/budget", { panels });
  await page.goto(`${base}/boards/budget?from=6h`);
  await page.getByRole("group", { name: "Budget left" }).getByText("-499").waitFor();
  await page.getByRole("group", { name: "Burn rate" }).locator("canvas").waitFor();

  const rule = block("An error budget", "toml");
  const query = rule.split('"""')[1].replace(/\\\s+/, "");
  const window = /window = "(\w+)"/.exec(rule)[1];
  await send("PUT", "alerts/rules/budget", { name: "budget", query, window, every: "1s" });
  await poll("the alert", async () => (await api("alerts")).alerts.length === 1);
}

export async function linkToGrafana(page) {
  const settings = await read("explore.toml");
  assert.ok(settings.includes(block("A link to metrics in Grafana", "toml")));
  const [record] = (await api("search", { q: "service:shop", limit: "1" })).records;
  await page.goto(`${base}/record/${record.record_id}?at=${record.timestamp}`);
  const href = await page.getByRole("link", { name: "Metrics in Grafana" }).getAttribute("href");
  const time = Date.parse(record.timestamp);
  const range = `from=${time - 900_000}&to=${time + 900_000}`;
  assert.equal(href, `https://host/d/UID?var-service=shop&${range}`);
}
