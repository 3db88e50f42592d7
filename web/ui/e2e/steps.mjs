// Queries with steps and relations in Explore, against any needle: it is sent the records.
//
//   NEEDLE_URL=http://127.0.0.1:7117 npm run steps
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { api, assertAccessible, assertFits, base, browser, onPage, poll } from "./browser.mjs";

// Each run has a batch of its own: the server may know the records of another.
const batch = `batch:b${randomBytes(4).toString("hex")}`;
const ORDERS = [
  { tier: "free", table: "carts", ms: 9, mail: "bounced" },
  { tier: "free", table: "users", ms: 100, mail: "delivered" },
  { tier: "gold", table: "carts", ms: 20, mail: "bounced" },
].map((order) => ({ ...order, id: randomBytes(16).toString("hex") }));

async function send() {
  const lines = ORDERS.flatMap(({ tier, table, ms, mail, id }) =>
    [
      { service: "shop", tier, tags: ["a", "b"], message: `scan of ${table} took ${ms} ms` },
      { service: "mailer", message: `mail ${mail}` },
    ].map((line) =>
      JSON.stringify({ ...line, level: "info", batch: batch.slice(6), trace_id: id }),
    ),
  );
  await fetch(`${base}/api/v1/logs`, {
    method: "POST",
    headers: { "content-type": "application/x-ndjson" },
    body: lines.join("\n"),
  });
  await poll("the records", async () => (await api("count", { q: batch })).count === lines.length);
}

const box = (page) => page.getByRole("textbox", { name: "Search or paste an ID" });
const open = (page, q, path = "explore") =>
  page.goto(`${base}/${path}?${new URLSearchParams({ q, from: "1h" })}`);
const hasQuery = (page, q) => page.waitForURL((url) => url.searchParams.get("q") === q);

/** Waits until a column of a table has these texts. */
async function shows(page, name, column, wanted) {
  const table = page.getByRole("table", { name });
  const cells = (element, title) => {
    const headings = [...element.querySelectorAll("[role=columnheader]")];
    const index = headings.findIndex((heading) => heading.textContent === title);
    return [...element.querySelectorAll(".table-row")].map(
      (row) => row.children[index]?.textContent,
    );
  };
  await poll(
    `${column} is ${wanted}`,
    async () => `${await table.evaluate(cells, column)}` === `${wanted}`,
  );
}

try {
  await send();

  // A request that the server refuses is a complaint of the browser, and fails the story.
  await onPage("a query is coloured and completed while it is typed", async (page) => {
    await open(page, "");
    const take = async (typed, option) => {
      await box(page).pressSequentially(typed);
      await page.getByRole("listbox").getByRole("option", { name: option }).click();
    };
    await take(`größe OR ${batch} tier:fr`, /^free/);
    await take("| wh", /^where keeps what matches/);
    await take("jour", /^journey /);
    await take("service:mailer bounced) | cou", /^count /);
    await take(" b", /^by /);
    await take("ti", /^tier/);
    await take(" | sort -c", /^count a column/);
    const q = `größe OR ${batch} tier:free | where journey(service:mailer bounced) | count() by tier | sort -count`;
    assert.equal(await box(page).inputValue(), q);
    const colored = (kind) => page.locator(`.query-colors [data-kind=${kind}]`).allTextContents();
    await poll(
      "the last step has its colour",
      async () => `${await colored("step")}` === "where,sort",
    );
    assert.deepEqual(
      [await colored("relation"), await colored("function")],
      [["journey"], ["count"]],
    );
    await box(page).press("Enter");
    await shows(page, "Rows", "count", ["1"]);
    await assertAccessible(page, "a table");
  });

  await onPage("an error has a caret, and the rest keeps its colours", async (page) => {
    await open(page, "größe | where -decendant(has:error) | count()");
    await page.getByRole("alert").getByText("did you mean descendant?").waitFor();
    const before = page.locator(".query-caret").evaluate((caret) => caret.previousSibling.data);
    assert.equal(await before, "größe | where -");
    await page.locator(".query-colors [data-wrong]").getByText("decendant").waitFor();
    await page.locator(".query-colors [data-kind=function]").getByText("count").waitFor();
  });

  await onPage("records keep their new fields and their order when narrowed", async (page) => {
    const steps = "| parse 'of <table> took <ms> ms' | sort -ms";
    await open(page, `${batch} scan ${steps}`);
    await shows(page, "Records", "ms", ["100", "20", "9"]);
    await page
      .getByRole("table", { name: "Records" })
      .getByRole("button", { name: "Unfold" })
      .last()
      .click();
    await page.getByRole("button", { name: "Filter for table" }).click();
    await hasQuery(page, `${batch} scan ${steps} | where table:carts`);
    await shows(page, "Records", "ms", ["20", "9"]);
    await page
      .getByRole("group", { name: "service", exact: true })
      .getByRole("button", { name: "shop", exact: true })
      .click();
    await hasQuery(page, `${batch} scan service:shop ${steps} | where table:carts`);

    await open(page, `${batch} tier:gold | expand tags`);
    await shows(page, "Records", "tags", ["a", "b"]);
  });

  await onPage("an empty search suggests the question about the whole request", async (page) => {
    await open(page, `${batch} tier:free bounced`);
    await page
      .getByRole("status")
      .getByRole("button", { name: /\| where .*journey\(/ })
      .click();
    await page
      .getByRole("table", { name: "Journeys" })
      .locator(`a[href*="${ORDERS[0].id}"]`)
      .first()
      .waitFor();
  });

  await onPage("an empty search offers the field that has the text", async (page) => {
    const peer = `peer${randomBytes(4).toString("hex")}`;
    await fetch(`${base}/api/v1/logs?attr.peer=${peer}`, { method: "POST", body: "no answer" });
    await open(page, peer);
    await page
      .getByRole("status")
      .getByRole("button", { name: `peer:${peer}` })
      .click();
    await page.getByRole("table", { name: "Records" }).getByText("no answer").waitFor();
  });

  await onPage(
    "a table has a chart over time, and links to journeys",
    async (page) => {
      await open(page, `${batch} | count() as n by service every 1m fill`);
      await page.getByRole("slider", { name: /Counts over time/ }).waitFor();
      await open(page, `${batch} tier:gold | journeys`);
      await shows(page, "Rows", "logs", ["2"]);
      await assertFits(page, "journeys");
      await page.getByRole("link", { name: ORDERS[2].id }).click();
      await page.waitForURL((url) => url.pathname === `/journey/${ORDERS[2].id}`);
    },
    { viewport: { width: 390, height: 800 } },
  );

  await onPage("a tail shows new fields, and says when it cannot follow", async (page) => {
    await open(page, `${batch} | parse 'took <ms> ms' | where ms>50`, "live");
    await page.getByRole("list", { name: "Live records" }).getByText("ms=100").waitFor();
    await open(page, `${batch} | where journey(bounced)`, "live");
    await page.getByRole("link", { name: "Follow without the steps" }).click();
    await hasQuery(page, batch);
  });
} finally {
  await browser.close();
}
