// Fails when the built UI outgrows its budget: the first page and everything together, gzip.
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";

const FIRST_BYTES_MAX = 180_000;
const TOTAL_BYTES_MAX = 500_000;
/** The page that an address without a path opens. */
const FIRST_PAGE = /^assets\/OverviewPage-[\w-]+\.(js|css)$/;

const dist = new URL("../dist/", import.meta.url).pathname;
const files = readdirSync(dist, { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile())
  .map((entry) => join(entry.parentPath, entry.name).slice(dist.length))
  .sort();

// index.html names the entry and its style sheet; chunks name what they import.
const html = readFileSync(join(dist, "index.html"), "utf8");
const first = new Set(["index.html"]);
const waiting = [
  ...[...html.matchAll(/(?:src|href)="\/([^"]+)"/g)].map((match) => match[1]),
  ...files.filter((name) => FIRST_PAGE.test(name)),
];
for (const name of waiting) {
  if (first.has(name)) continue;
  first.add(name);
  if (!name.endsWith(".js") || !name.startsWith("assets/")) continue;
  const text = readFileSync(join(dist, name), "utf8");
  for (const [, chunk] of text.matchAll(/(?:from|import)\s*"\.\/([^"]+\.js)"/g))
    waiting.push(`assets/${chunk}`);
}

let total = 0;
let firstTotal = 0;
for (const name of files) {
  const bytes = gzipSync(readFileSync(join(dist, name)), { level: 9 }).length;
  total += bytes;
  if (first.has(name)) firstTotal += bytes;
  console.log(`${String(bytes).padStart(8)}  ${first.has(name) ? "first" : "later"}  ${name}`);
}
console.log(
  `first ${firstTotal} of ${FIRST_BYTES_MAX}, total ${total} of ${TOTAL_BYTES_MAX} bytes gzip`,
);
if (firstTotal > FIRST_BYTES_MAX || total > TOTAL_BYTES_MAX) {
  console.error("over budget");
  process.exit(1);
}
