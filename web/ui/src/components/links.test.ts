import { expect, it } from "vitest";
import { LOG } from "../api/samples";
import { addressOf } from "./links";

const filled = (url: string, value: string) =>
  addressOf({ field: "user", title: "User", url }, value, { ...LOG, service: "a b" });

it("fills each place once, with encoded text", () => {
  expect(filled("https://x.example/{value}?s={service}&k={other}", "a/b&{service}")).toBe(
    "https://x.example/a%2Fb%26%7Bservice%7D?s=a%20b&k={other}",
  );
  const millis = Date.parse(LOG.timestamp);
  expect(filled("http://x.example/?{start_ms}-{end_ms}", "")).toBe(
    `http://x.example/?${millis - 900_000}-${millis + 900_000}`,
  );
});

it("gives only addresses of http and https", () => {
  expect(filled("javascript:alert({value})", "1")).toBeNull();
  expect(filled("{value}", "https://x.example")).toBeNull();
  expect(filled("https://x.example/{value}", "\uD800")).toBeNull();
});
