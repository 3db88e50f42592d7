// The list of services sets their colours. A journey looks the same whichever answer comes first.
//
//   NEEDLE_URL=http://127.0.0.1:7117 node e2e/late-colors.mjs
import assert from "node:assert/strict";
import { base, browser, onPage, poll, settled } from "./browser.mjs";
import { resource, sendRecords } from "./kinds/otlp.mjs";

const TRACE = "5b8efff798038103d269b633813fc60c";
const JOURNEY = (url) => url.pathname === `/api/v1/journey/${TRACE}`;
const SERVICES = (url) => url.pathname === "/api/v1/fields/service/values";

/** These two names have the same hue, so the list gives `stock` another one. */
function spans() {
  const call = { trace: TRACE, name: "GET /items", kind: "server", time: Date.now() - 60_000 };
  const root = { ...call, resource: resource("gateway"), id: "eee19b7ec3c1b174", ms: 40 };
  const child = { ...call, resource: resource("stock"), id: "eee19b7ec3c1b175", ms: 30 };
  return [root, { ...child, parent: root.id }];
}

/** Delays the requests for an address. Returns the function that lets them pass. */
async function hold(page, address) {
  const { promise, resolve } = Promise.withResolvers();
  await page.route(address, (route) => promise.then(() => route.continue()));
  return resolve;
}

/** Returns the picture of the bars, after the browser has painted two more frames. */
function bars(page) {
  return page.locator(".wf-canvas").evaluate(async (canvas) => {
    await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
    return canvas.toDataURL();
  });
}

try {
  await sendRecords(base, spans());

  await onPage("the bars of a journey get the colours that arrive late", async (page) => {
    const releaseJourney = await hold(page, JOURNEY);
    const listed = page.waitForEvent("requestfinished", (one) => SERVICES(new URL(one.url())));
    await page.goto(`${base}/journey/${TRACE}`);
    await listed;
    releaseJourney();
    await settled(page);
    const expected = await bars(page);

    const releaseServices = await hold(page, SERVICES);
    await page.reload();
    await page.getByRole("row").filter({ hasText: "stock" }).waitFor();
    assert.ok((await bars(page)) !== expected, "the list must change a colour");
    releaseServices();
    await poll("the colours of the list", async () => (await bars(page)) === expected);
  });
} finally {
  await browser.close();
}
