// What people come for, step by step, against a running `needle demo`.
//
//   NEEDLE_URL=http://127.0.0.1:7117 npm run stories
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { api, base, browser, newContext, onPage, poll } from "./browser.mjs";

const HOUR = { start: new Date(Date.now() - 3_600_000).toISOString() };
const tree = (page) => page.getByRole("treegrid", { name: "Journey" });
const incident = (page, text) => page.getByRole("article").filter({ hasText: text });

/** Counts what a hand does: clicks, and nothing typed. */
function hand() {
  let clicks = 0;
  return {
    click: async (locator) => {
      clicks += 1;
      await locator.click();
    },
    assertAtMost: (most) => assert.ok(clicks >= 1 && clicks <= most, `${clicks} clicks`),
  };
}

let causesOfHour;

/**
 * Opens the start page. All stories get one answer of the server for its causes, because an
 * unoptimised build needs longer for them than a test waits for a page.
 */
async function openOverview(page) {
  causesOfHour ??= await api("why", { ...HOUR, timeout: "4m" });
  await page.route("**/api/v1/why?*", (route) => route.fulfill({ json: causesOfHour }));
  await page.goto(base);
}

async function aRequestId() {
  const { journeys } = await api("journeys", { q: "service:orders", limit: "1", ...HOUR });
  const journey = await api(`journey/${journeys[0].id}`, { limit: "5" });
  return journey.request_ids[0];
}

try {
  await onPage("an id within a customer's mail opens its journey", async (page) => {
    const id = await aRequestId();
    const mail = `Hello,\nmy order of 14:03 failed: the page said "Something went wrong (request ${id.toUpperCase()})."\nPlease help! Order no. 4711\n-- \nAda`;
    await openOverview(page);
    const box = page.getByRole("textbox", { name: "Search or paste an ID" });
    await box.fill(mail);
    await box.press("Enter");
    await tree(page).getByRole("row").first().waitFor();
    assert.match(decodeURIComponent(page.url()).toLowerCase(), new RegExp(`/journey/${id}`));

    // Also one that looks like a number.
    await openOverview(page);
    await box.fill(id.slice(0, 8));
    await box.press("Enter");
    await page.waitForURL((url) => url.pathname.startsWith("/journey/"));
    await tree(page).getByRole("row").first().waitFor();
  });

  await onPage("slow for a while: from the overview to two slow shards", async (page) => {
    const user = hand();
    await openOverview(page);
    const card = incident(page, "inventory")
      .filter({ hasText: "slow" })
      .filter({ hasText: "db.shard" });
    await card.waitFor();
    await user.click(card.getByRole("link", { name: "What differs?" }));
    await page
      .getByText(/db\.shard is (6 or 7|7 or 6) in \d+ %/)
      .first()
      .waitFor();
    user.assertAtMost(4);
  });

  await onPage("errors after a release: the version and the flag are named", async (page) => {
    const user = hand();
    await openOverview(page);
    const card = incident(page, "orders").filter({ hasText: "errors" });
    await user.click(card.getByRole("link", { name: "What differs?" }));
    const origin = page
      .getByRole("main")
      .locator("section")
      .filter({ hasText: "Failed requests of orders" });
    await origin
      .getByRole("heading", { name: /version/ })
      .first()
      .waitFor();
    const text = await origin.innerText();
    assert.match(text, /2\.8\.0/);
    assert.match(text, /feature\.new_tax/);
    user.assertAtMost(4);
  });

  await onPage("a service that only logs took the time, and is first", async (page) => {
    const user = hand();
    await openOverview(page);
    const card = incident(page, "legacy-auth");
    await user.click(card.getByRole("link", { name: "Slow requests" }));
    await user.click(page.getByRole("table", { name: "Journeys" }).getByRole("link").first());
    const first = page
      .getByRole("region", { name: "Where the time went" })
      .getByRole("listitem")
      .first();
    await first.waitFor();
    assert.match(await first.innerText(), /legacy-auth\s*~[12]\.\d+ s/);
    await user.click(first.getByRole("button"));
    // The caller's row has the name too, as its target.
    await user.click(
      tree(page)
        .getByRole("row")
        .filter({ hasText: /^legacy-auth/ })
        .first(),
    );
    await page
      .getByRole("complementary", { name: "Details" })
      .getByText("waiting for the lock")
      .waitFor();
    user.assertAtMost(4);
  });

  await onPage("live at fifty records a second: the row that was meant opens", async (page) => {
    // Each run counts from a number of its own: the server may know the ticks of another.
    let n = Date.now();
    const send = async () => {
      const lines = Array.from({ length: 10 }, () =>
        JSON.stringify({
          service: "till",
          level: "info",
          message: `tick number ${(n += 1)}`,
          request_id: `tick-${n}-0000`,
        }),
      );
      await fetch(`${base}/api/v1/logs`, {
        method: "POST",
        headers: { "content-type": "application/x-ndjson" },
        body: lines.join("\n"),
      });
    };
    const timer = setInterval(() => void send(), 200);
    try {
      await page.goto(`${base}/live?q=service%3Atill`);
      const list = page.getByRole("list", { name: "Live records" });
      await poll(
        "a full page of ticks",
        async () => (await list.getByRole("listitem").count()) > 20,
      );
      const { x, y, width } = await list.locator("xpath=..").boundingBox();
      const state = (text) => page.getByRole("status").filter({ hasText: text }).waitFor();
      const opened = list
        .getByRole("listitem")
        .filter({ has: page.getByRole("button", { name: "Fold", exact: true }) });
      let meant = "";
      for (let attempt = 0; attempt < 8; attempt += 1) {
        await state("Following");
        // As a hand does: into the list first, then to a row that is seen there.
        const point = [x + width / 2, y + 60 + attempt * 40];
        await page.mouse.move(...point);
        await state("Paused while you read");
        const under = await page.evaluate(
          ([left, top]) => document.elementFromPoint(left, top)?.closest("li")?.textContent,
          point,
        );
        meant = /tick number \d+/.exec(under ?? "")?.[0];
        assert.ok(meant, `a row below the pointer: ${under}`);
        // What comes before the click would have moved the row.
        await page.getByRole("button", { name: /^[\d,]+ new$/ }).waitFor();
        await page.mouse.down();
        await page.mouse.up();
        await opened.waitFor();
        const text = await opened.innerText();
        assert.ok(text.includes(meant), `${meant} was meant, opened: ${text.slice(0, 200)}`);
        await page.keyboard.press("Escape");
        await page.mouse.move(5, 5);
      }
      await state("Following");
      await page.keyboard.press(" ");
      await page.getByRole("button", { name: "Follow" }).waitFor();
      const box = page.getByRole("textbox", { name: "Search or paste an ID" });
      await box.fill(`service:till "${meant}"`);
      await box.press("Enter");
      await poll(
        "only the one that was searched for",
        async () => (await list.getByRole("listitem").count()) === 1,
      );
      const share = page.getByRole("link", { name: /Share these 1/ });
      await share.click();
      await page.getByRole("table", { name: "Records" }).getByText(meant).first().waitFor();
    } finally {
      clearInterval(timer);
    }
  });

  await onPage("who calls whom, which call is slow, which is known from logs", async (page) => {
    await page.goto(`${base}/services`);
    await page.getByRole("button", { name: "Map" }).click();
    const calls = page.getByRole("complementary", { name: "Calls" }).getByRole("listitem");
    await calls.first().waitFor();
    const words = await calls.allInnerTexts();
    assert.ok(
      words.some((text) => /gateway[\s\S]*legacy-auth[\s\S]*from logs/.test(text)),
      words.join("\n"),
    );
    const latencies = words
      .map((text) => /p95 ~?([\d.]+) (µs|ms|s|min)/.exec(text))
      .filter(Boolean)
      .map(([, value, unit]) => Number(value) * { µs: 1e-3, ms: 1, s: 1e3, min: 6e4 }[unit]);
    assert.deepEqual(
      latencies,
      latencies.toSorted((a, b) => b - a),
      "the slowest call is first",
    );
    const dashes = await page
      .locator(".react-flow__edge-path")
      .evaluateAll((paths) => paths.map((path) => getComputedStyle(path).strokeDasharray));
    assert.equal(dashes.filter((one) => one !== "none").length, 1, `one is dashed: ${dashes}`);
  });

  await onPage("a colleague opens the link and sees the same", async (page) => {
    // The newest journey of the demo may get further records between the two visits.
    const ended = { ...HOUR, end: new Date(Date.now() - 120_000).toISOString() };
    const { journeys } = await api("journeys", { q: "service:shipping", limit: "1", ...ended });
    await page.goto(`${base}/journey/${journeys[0].id}`);
    await tree(page).getByRole("row").nth(3).waitFor();
    await page.keyboard.press("w");
    await tree(page)
      .getByRole("row")
      .filter({ hasText: "orders" })
      .first()
      .getByRole("button", { name: "Fold" })
      .click();
    await page.getByRole("textbox", { name: "Find in this journey" }).fill("card");
    await page.waitForURL((url) =>
      ["zoom", "fold", "find"].every((name) => url.searchParams.has(name)),
    );
    const look = async (of) => {
      await tree(of).getByRole("row").nth(3).waitFor();
      await of.mouse.move(1, 1);
      return of.evaluate(() => ({
        rows: [...document.querySelectorAll("[role=treegrid] [role=row]")].map(
          (row) => row.textContent,
        ),
        bars: document.querySelector(".wf-canvas").toDataURL(),
        colors: [...document.querySelectorAll(".wf-dot")].map(
          (dot) => getComputedStyle(dot).borderColor,
        ),
      }));
    };
    const other = await newContext();
    const theirs = await other.newPage();
    await theirs.goto(page.url());
    // A page changes its address before it renders, and paints again when its width is known.
    await poll("both pages look the same", async () =>
      isDeepStrictEqual(await look(theirs), await look(page)),
    );

    await page.goto(`${base}/explore?from=1h&view=records&cols=service,name,db.shard&order=asc`);
    await page.getByRole("columnheader", { name: "db.shard" }).waitFor();
    await page.getByRole("button", { name: "Share" }).click();
    const pinned = await page
      .getByRole("button", { name: /Link to exactly this time|link to exactly this time/ })
      .innerText();
    await theirs.goto(/http\S+/.exec(pinned)[0]);
    await theirs.getByRole("columnheader", { name: "db.shard" }).waitFor();
    await other.close();
  });

  await onPage("by keyboard alone: search, open, find the error, go back", async (page) => {
    await openOverview(page);
    await page.getByRole("heading", { level: 1 }).waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("has:error");
    await page.keyboard.press("Enter");
    const links = page.getByRole("table", { name: "Journeys" }).getByRole("link");
    await links.first().waitFor();
    await page.keyboard.press("Escape");
    await page.keyboard.press("j");
    await poll("the first row has the focus", () =>
      links.first().evaluate((link) => link === document.activeElement),
    );
    await page.keyboard.press("Enter");
    await tree(page).getByRole("row").first().waitFor();
    await page.keyboard.press("e");
    await tree(page).getByRole("row", { selected: true }).waitFor();
    const details = page.getByRole("complementary", { name: "Details" });
    await details.waitFor();
    await page.keyboard.press("Escape");
    await details.waitFor({ state: "detached" });
    await page.keyboard.press("Escape");
    await page.waitForURL((url) => url.pathname === "/explore");
  });

  await onPage("Back returns to the same place in the list", async (page) => {
    // Requests with spans: others open as a log.
    await page.goto(`${base}/explore?from=1h&q=service%3Agateway`);
    const table = page.getByRole("table", { name: "Journeys" });
    await table.getByRole("link").first().waitFor();
    // The list grows as one comes near to its end.
    await poll("rows further down", () =>
      table.evaluate((element) => (element.scrollTo(0, 900), element.scrollTop > 800)),
    );
    // In the middle of what is seen there, once it is drawn.
    const link = table.locator('[data-index="44"]').getByRole("link").first();
    const name = await link.getAttribute("href");
    await link.click();
    await tree(page).waitFor();
    await page.goBack();
    await table.locator(`a[href="${name}"]`).first().waitFor();
    assert.ok((await table.evaluate((element) => element.scrollTop)) > 600);
  });
} finally {
  await browser.close();
}
