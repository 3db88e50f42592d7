// An empty server: real ports, a client on the wrong one, the first record.
//
//   NEEDLE_URL=http://127.0.0.1:7117 npm run first-run          against a needle without records
import assert from "node:assert/strict";
import { api, assertAccessible, base, browser, onPage } from "./browser.mjs";

try {
  await onPage("the first record ends the first-run page", async (page) => {
    const { listeners } = await api("status");
    const port = (name) =>
      listeners
        .find((one) => one.name === name)
        .address.split(":")
        .at(-1);
    await page.goto(base);
    await page.getByRole("heading", { name: "Send the first record" }).waitFor();
    await page.getByText(`:${port("otlp-grpc")}`, { exact: true }).waitFor();
    await assertAccessible(page, "first run");

    // The classic mistake: OTLP over HTTP, sent to the gRPC port. The client may only see a closed
    // connection.
    await fetch(`http://127.0.0.1:${port("otlp-grpc")}/v1/traces`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: "{}",
    }).catch(() => {});
    await page.getByText(`sends HTTP to the gRPC port: use port ${port("otlp-http")}`).waitFor();

    await page.getByRole("button", { name: "Send a test record" }).click();
    await page
      .getByRole("heading", { name: "Send the first record" })
      .waitFor({ state: "detached" });
    const arrived = page.getByRole("list", { name: "What has arrived" }).getByRole("listitem");
    await arrived.filter({ hasText: "Request IDs in logs" }).getByText("Received").waitFor();
    await arrived.filter({ hasText: "Traces" }).getByText("None yet").waitFor();
    await page.getByRole("link", { name: "Overview", exact: true }).click();
    await page.getByRole("region", { name: "Latest records" }).getByText("first light").waitFor();
    await page.getByRole("link", { name: "Explore" }).click();
    const row = page.getByRole("table", { name: "Journeys" }).getByRole("link").first();
    await row.click();
    await page.getByText("first light").first().waitFor();
    assert.match(page.url(), /\/journey\//);
  });
} finally {
  await browser.close();
}
