// A journey of 100,000 spans and 20,000 logs: the page has elements only for the rows in view.
//
//   NEEDLE_URL=http://127.0.0.1:7117 npm run large          against a needle of your own: it is filled
//
// It also prints how soon the rows are there, and what a frame costs. SPANS names a larger size.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { base, browser, onPage, poll } from "./browser.mjs";

const SPANS = Number(process.env.SPANS ?? 100_000);
/** Alike siblings share a row, so the unfolded journey has far fewer rows than spans. */
const ROWS_MIN = 500;
const DRAWN_ROWS_MAX = 100;
const ELEMENTS_MAX = 2_000;
const BATCH = 5_000;
/** Of a chunk: a span that parses, one that checks, three that write. */
const STEPS = ["parse chunk", "check chunk", "INSERT rows", "INSERT rows", "INSERT rows"];

const traceId = randomUUID().replaceAll("-", "");
const spanId = (n) => (n + 1).toString(16).padStart(16, "0");
const start = BigInt(Date.now() - 30 * 60_000) * 1_000_000n;

/** A batch job: files of 200 chunks, each with its steps one after the other. */
function spanOf(n) {
  const begin = start + BigInt(n) * 8_000_000n;
  if (n === 0)
    return {
      name: "import",
      parentSpanId: "",
      from: start,
      until: start + BigInt(SPANS) * 8_000_000n,
    };
  const file = n - (n % 1_000) || 1;
  if (n === file)
    return {
      name: `file ${n / 1_000}`,
      parentSpanId: spanId(0),
      from: begin,
      until: begin + 8_000_000_000n,
    };
  const last = begin + BigInt(2 + (n % 7)) * 1_000_000n;
  return { name: STEPS[n % STEPS.length], parentSpanId: spanId(file), from: begin, until: last };
}

async function post(path, body) {
  const response = await fetch(`${base}${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  assert.equal(response.status, 200, await response.text());
}

const resource = (service) => ({
  attributes: [{ key: "service.name", value: { stringValue: service } }],
});

for (let from = 0; from < SPANS; from += BATCH) {
  const spans = Array.from({ length: Math.min(BATCH, SPANS - from) }, (_, i) => {
    const { name, parentSpanId, from: begin, until } = spanOf(from + i);
    const failed = (from + i) % 9_973 === 9_972;
    return {
      traceId,
      spanId: spanId(from + i),
      parentSpanId,
      name,
      kind: 1,
      startTimeUnixNano: String(begin),
      endTimeUnixNano: String(until),
      status: failed ? { code: 2, message: "bad row" } : {},
    };
  });
  await post("/v1/traces", {
    resourceSpans: [{ resource: resource("importer"), scopeSpans: [{ spans }] }],
  });
  const logRecords = spans
    .filter((_, i) => i % 5 === 0)
    .map((span) => ({
      traceId,
      spanId: span.spanId,
      timeUnixNano: span.startTimeUnixNano,
      severityNumber: 9,
      body: { stringValue: `read ${span.name}` },
    }));
  await post("/v1/logs", {
    resourceLogs: [{ resource: resource("importer"), scopeLogs: [{ logRecords }] }],
  });
}
await poll("all spans", async () => {
  const answer = await fetch(`${base}/api/v1/journey/${traceId}?limit=1`);
  return answer.ok && (await answer.json()).nodes_total >= SPANS;
});

/** Milliseconds that the main thread was busy, for each frame in which `act` was called. */
async function costOfFrame(page, frames, act) {
  const session = await page.context().newCDPSession(page);
  // Time on the processor: other programs do not count.
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const busy = async () => {
    const { metrics } = await session.send("Performance.getMetrics");
    return metrics.find((metric) => metric.name === "TaskDuration").value * 1000;
  };
  const before = await busy();
  await page.evaluate(
    ([count, source]) =>
      new Promise((done) => {
        const step = new Function("i", source);
        let i = 0;
        const frame = () => {
          if (i === count) return done();
          step(i);
          i += 1;
          return requestAnimationFrame(frame);
        };
        requestAnimationFrame(frame);
      }),
    [frames, act],
  );
  return ((await busy()) - before) / frames;
}

const SCROLL = "const rows = document.querySelector('[role=treegrid]'); rows.scrollTop += ";
/** What happens in frame `i`. */
const ACTS = {
  "a row": `${SCROLL}24`,
  "four rows": `${SCROLL}96`,
  "a page": `${SCROLL}700`,
  zoom: "document.querySelector('[role=treegrid]').dispatchEvent(new WheelEvent('wheel', { deltaY: i < 30 ? -40 : 40, ctrlKey: true, clientX: 1000, bubbles: true, cancelable: true }))",
};

try {
  await onPage(`${SPANS.toLocaleString("en")} spans`, async (page) => {
    const began = Date.now();
    await page.goto(`${base}/journey/${traceId}`);
    const tree = page.getByRole("treegrid", { name: "Journey" });
    await tree.getByRole("row").first().waitFor();
    const firstRows = Date.now() - began;
    await page.getByText("Loading").first().waitFor({ state: "detached" });
    const all = Date.now() - began;
    assert.match(
      await tree.innerText(),
      /\d+ × (parse chunk|INSERT rows) · total/,
      "alike siblings share a row",
    );
    await tree.press("]");
    await tree.press("]");
    const rowCount = async () => Number(await tree.getAttribute("aria-rowcount"));
    await poll("the unfolded rows", async () => (await rowCount()) >= ROWS_MIN);
    console.log(`first rows after ${firstRows} ms, all after ${all} ms; ${await rowCount()} rows`);
    for (const [what, act] of Object.entries(ACTS)) {
      const ms = await costOfFrame(page, 60, act);
      const elements = await page.locator("*").count();
      console.log(`${what}: ${ms.toFixed(1)} ms of main thread a frame, ${elements} elements`);
      const drawn = await tree.getByRole("row").count();
      assert.ok(drawn > 0 && drawn < DRAWN_ROWS_MAX, `${what}: ${drawn} rows are drawn`);
      assert.ok(elements < ELEMENTS_MAX, `${what}: ${elements} elements`);
    }
    assert.ok(await tree.evaluate((rows) => rows.scrollTop > 0), "the rows have not scrolled");
  });
} finally {
  await browser.close();
}
