// Every page, in both themes and at three widths: readable by everybody, never wider than the
// screen.
//
//   NEEDLE_URL=http://127.0.0.1:7117 npm run pages          against a running `needle demo`
//   SHOTS=/tmp/shots NEEDLE_URL=... npm run pages           and a picture of each
import { api, assertAccessible, assertFits, browser, onPage, base } from "./browser.mjs";

const SIZES = {
  phone: { width: 360, height: 780 },
  laptop: { width: 1280, height: 800 },
  wall: { width: 2560, height: 1440 },
};
const folder = process.env.SHOTS;

const { journeys } = await api("journeys", { q: "has:error", limit: "1" });
const id = journeys[0]?.id ?? "none";
const error = encodeURIComponent("service:orders kind:server");

const PAGES = {
  overview: ["/overview?from=1h", "heading"],
  explore: ["/explore?from=1h", "table"],
  slowest: ["/explore?from=1h&sort=slowest", "table"],
  records: ["/explore?from=1h&view=records&q=level%3Ewarn", "main"],
  patterns: ["/explore?from=1h&view=patterns", "table"],
  chart: ["/explore?from=1h&view=chart&q=%7C%20p95(duration)%20by%20service%20every%202m", "table"],
  compare: [`/explore?from=1h&view=compare&q=${error}&of=kind:server&pick=status:error`, "main"],
  services: ["/services?from=1h", "table"],
  map: ["/services?from=1h&view=map", "complementary"],
  service: ["/services/orders?from=1h", "heading"],
  journey: [`/journey/${id}`, "treegrid"],
  log: [`/journey/${id}?view=log`, "table"],
  "journey-compare": [`/journey/${id}?view=compare`, "main"],
  alerts: ["/alerts", "heading"],
  "alert-rule": [`/alerts?new=1&q=${error}`, "form"],
  live: ["/live", "main"],
  sql: ["/sql?sql=SELECT%20service%2C%20count(*)%20FROM%20spans%20GROUP%20BY%20service", "table"],
  status: ["/status", "heading"],
  unknown: ["/no/such/page", "heading"],
};

try {
  for (const [name, [path, role]] of Object.entries(PAGES)) {
    for (const colorScheme of ["light", "dark"]) {
      for (const [size, viewport] of Object.entries(SIZES)) {
        const title = `${name}, ${colorScheme}, ${size}`;
        await onPage(
          title,
          async (page) => {
            await page.goto(`${base}${path}`);
            await page.getByRole(role).first().waitFor();
            // A tail never rests.
            if (name !== "live") await page.waitForLoadState("networkidle");
            if (folder)
              await page.screenshot({ path: `${folder}/${name}-${colorScheme}-${size}.png` });
            await assertFits(page, title);
            await assertAccessible(page, title);
          },
          { viewport, colorScheme },
        );
      }
    }
  }
} finally {
  await browser.close();
}
