// Makes the screenshot and the terminal output of the README from a failed request of the demo.
//
//   node web/ui/e2e/readme.mjs PROGRAM
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const README = new URL("../../../README.md", import.meta.url);
const PICTURE = fileURLToPath(new URL("../../../docs/images/journey.png", import.meta.url));
const BLOCK = /(?<=<!-- make readme: begin -->\n).*(?=<!-- make readme: end -->)/s;
const WINDOW = { viewport: { width: 1200, height: 634 }, timezoneId: "UTC", colorScheme: "light" };

const program = process.argv[2];
assert.ok(program, "usage: node web/ui/e2e/readme.mjs PROGRAM");
const readme = await readFile(README, "utf8");
assert.ok(BLOCK.test(readme), "README.md lacks the comments `make readme: begin` and `end`");

// The caller's profile, token and colours must not change the output.
const env = { PATH: process.env.PATH, TZ: "UTC", LANG: "C.UTF-8" };

/** The address of the UI, as the demo prints it. */
async function addressIn(stdout) {
  for await (const line of createInterface({ input: stdout })) {
    if (line.trim().startsWith("http://")) return line.trim();
  }
  throw new Error("the demo ended before it printed its address");
}

/** The id of the sixth request, once it is complete. It fails early, so its tree is short. */
async function failedRequest(api) {
  const { journeys } = await api("journeys", { q: '"tax region missing"', limit: "1" });
  if (journeys.length === 0) return null;
  const journey = await api(`journey/${journeys[0].id}`);
  return journey.completeness.state === "complete" ? journey.request_ids[0] : null;
}

/** The command `needle trace` and its output, as a code block. */
function terminalOutput(url, id) {
  const words = ["trace", id, "--logs=errors", "--width", "100"];
  const output = execFileSync(program, [...words, "--url", url], { env, encoding: "utf8" });
  assert.match(output, /logs only/);
  return `\`\`\`console\n$ needle ${words.join(" ")}\n${output.replace(/ +$/gm, "")}\`\`\`\n`;
}

async function takePicture(page, address) {
  await page.goto(address);
  await page.getByRole("treegrid", { name: "Journey" }).getByRole("row").first().waitFor();
  await page.waitForLoadState("networkidle");
  await page.screenshot({ path: PICTURE, animations: "disabled" });
}

const ports = ["--http", "--otlp-grpc", "--otlp-http"].flatMap((flag) => [flag, "127.0.0.1:0"]);
const demo = spawn(program, ["demo", "--no-history", "--requests", "6", ...ports], {
  env,
  stdio: ["ignore", "pipe", "inherit"],
});
// This also stops the demo after an error, and at the time limit of the helpers.
process.on("exit", () => demo.kill());

// The helpers read the address when they are imported.
process.env.NEEDLE_URL = await addressIn(demo.stdout);
const { api, base, browser, onPage, poll } = await import("./browser.mjs");
try {
  const id = await poll("a failed request", () => failedRequest(api));
  const updated = readme.replace(BLOCK, () => terminalOutput(base, id));
  await onPage("the picture", (page) => takePicture(page, `${base}/journey/${id}`), WINDOW);
  if (!process.exitCode) await writeFile(README, updated);
} finally {
  await browser.close();
  demo.kill();
}
