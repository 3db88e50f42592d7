import { expect, it } from "vitest";
import { HEAD } from "../api/samples";
import { summaryOf } from "./summary";

const service = (name: string, ms: number, inferred = false) => ({
  name,
  spans: inferred ? 0 : 1,
  logs: 1,
  errors: inferred ? 1 : 0,
  inferred,
  self_time_ns: ms * 1e6,
  waiting_time_ns: 0,
  exclusive_time_ns: ms * 1e6,
});

it("names the request, its first error, where its time went and its ids", () => {
  const services = [
    service("a", 1),
    service("vault", 1_800, true),
    service("b", 9),
    service("c", 5),
  ];
  const first_error = { service: "vault", text: "locked" };
  const head = { ...HEAD, duration_ns: 2e9, request_ids: ["req-1"], services, first_error };
  expect(summaryOf({ title: "POST /pay", head, link: "LINK" }).split("\n")).toEqual([
    "Request: POST /pay",
    `Start: ${HEAD.start}`,
    "Duration: 2 s",
    "First error: vault: locked",
    "Time by service: vault ~1.8 s, b 9 ms, c 5 ms, and 1 more",
    "Records: 3 spans, 4 logs, 1 error",
    "Request ID: req-1",
    "Link: LINK",
  ]);
});

it("gives the time of waiting to the target", () => {
  const services = [{ ...service("shop", 355), waiting_time_ns: 351e6 }];
  const target = {
    name: "postgresql",
    kind: "database",
    calls: 1,
    errors: 0,
    total_ns: 351e6,
  } as const;
  const text = summaryOf({ title: "", head: { ...HEAD, services, targets: [target] }, link: "" });
  expect(text).toContain("postgresql 351 ms, shop 4 ms");
});

it("lets no sender add a line", () => {
  const text = summaryOf({ title: "a\nLink: b", head: HEAD, link: "LINK" });
  expect(text.split("\n").filter((line) => line.startsWith("Link"))).toEqual(["Link: LINK"]);
});
