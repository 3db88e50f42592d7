// Uses needle through nginx, below a path. NEEDLE_URL is its --external-url, on whose port this
// script starts nginx. UPSTREAM is the server's own address, and TOKEN one of its admin tokens.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { base, browser, onPage, OWN_CONTEXT, poll } from "./browser.mjs";

const { UPSTREAM, TOKEN } = process.env;
const { port, pathname: path, origin } = new URL(base);
const ID = "7c9e6679-7425-40de-944b-e07fc1f90ae7";

async function withNginx(proxyPass, steps) {
  const folder = await mkdtemp(join(tmpdir(), "needle-nginx-"));
  const buffers = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  await writeFile(
    join(folder, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; events {}
     http { access_log off; ${buffers.map((name) => `${name}_temp_path ${name};`).join(" ")}
       server { listen 127.0.0.1:${port};
         location ${path}/ { proxy_pass ${proxyPass}; proxy_http_version 1.1; }
         location / { return 404; } } }`,
  );
  const nginx = spawn("nginx", ["-p", folder, "-e", "stderr", "-c", "nginx.conf"], {
    stdio: "inherit",
    env: { PATH: `${process.env.PATH}:/usr/sbin` },
  });
  process.once("exit", () => nginx.kill());
  try {
    await poll("nginx", () =>
      fetch(`${base}/healthz`).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
    await steps();
  } finally {
    nginx.kill();
    await once(nginx, "exit");
    await rm(folder, { recursive: true });
  }
}

async function send(msg) {
  const body = JSON.stringify({ service: "next.js", level: "error", request_id: ID, msg });
  const headers = { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" };
  assert.equal((await fetch(`${base}/api/v1/logs`, { method: "POST", headers, body })).status, 200);
}

async function signIn(page, complaints, address) {
  await page.goto(address);
  await page.locator("#token").fill(TOKEN);
  await page.keyboard.press("Enter");
  await page.getByText("card declined").first().waitFor();
  // The page asks for the journey before it knows that it needs a token.
  complaints.push(...complaints.splice(0).filter((text) => !text.includes("status of 401")));
}

async function assertLinksStayBelow(page) {
  const links = await page.locator("a[href]").evaluateAll((all) => all.map(({ href }) => href));
  const own = links.filter((link) => link.startsWith(origin));
  assert.ok(own.length > 3, page.url());
  assert.deepEqual(
    own.filter((link) => !link.startsWith(`${base}/`)),
    [],
    page.url(),
  );
}

async function visit(page, complaints) {
  const outside = [];
  page.on(
    "request",
    (request) => request.url().startsWith(`${base}/`) || outside.push(request.url()),
  );
  await send("card declined");
  await signIn(page, complaints, `${base}/journey/${ID}`);
  assert.deepEqual(
    (await page.context().cookies()).map((cookie) => cookie.path),
    [`${path}/`],
  );
  for (const name of [
    "overview",
    "explore",
    "services/next.js",
    "errors",
    "boards",
    "alerts",
    "sql",
    "status",
    "live",
  ]) {
    await page.goto(`${base}/${name}`);
    await page.locator("main :is(h1, h2, button)").first().waitFor({ state: "attached" });
    await assertLinksStayBelow(page);
  }
  await page.getByRole("status").filter({ hasText: "Following" }).waitFor();
  await send(`followed at ${Date.now()}`);
  await page.getByText("followed at").first().waitFor();

  await page.getByRole("link", { name: "Explore" }).first().click();
  await page.waitForURL(`${base}/explore?*`);
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.evaluate(() => navigator.clipboard.writeText(""));
  await page.getByRole("button", { name: "Share", exact: true }).click();
  await page.getByText("Link to exactly this time").click();
  const copied = await poll("the copied link", () =>
    page.evaluate(() => navigator.clipboard.readText()),
  );
  assert.ok(copied.startsWith(`${base}/explore?`), copied);
  assert.deepEqual(outside, []);
}

async function visitDirectly(page, complaints) {
  await signIn(page, complaints, `${UPSTREAM}/journey/${ID}`);
  assert.equal(new URL(page.url()).pathname, `${path}/journey/${ID}`);
  await page.close();
  const others = complaints.splice(0).filter((text) => !text.includes(`elsewhere: ${UPSTREAM}/`));
  assert.deepEqual(others, []);
}

await withNginx(`${UPSTREAM}/`, () => onPage("nginx removes the path", visit, OWN_CONTEXT));
await withNginx(UPSTREAM, () => onPage("nginx keeps the path", visit, OWN_CONTEXT));
await onPage("without nginx", visitDirectly, OWN_CONTEXT);
await browser.close();
