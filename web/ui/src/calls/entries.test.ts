import { expect, test } from "vitest";
import type { CallSummary } from "../api";
import { entriesOf } from "./entries";

function call(label: string, more: Partial<CallSummary> = {}): CallSummary {
  return { service: "shop", target: "a", label, statement: null, ...more } as CallSummary;
}

const POST = call("POST /chat", { is_transport: true });

test("a transport is a part of the first call to its target", () => {
  const entries = entriesOf([call("GET", { target: "b" }), POST, call("chat x"), call("chat y")]);
  expect(entries.map((entry) => entry.transports)).toEqual([[], [POST], []]);
  expect(entries[1]?.sharesTransports).toBe(true);
});

test("a transport without its call keeps a row", () => {
  expect(entriesOf([POST, call("chat x", { service: "worker" })])).toHaveLength(2);
});

test("statements with the same label begin near their difference", () => {
  const select = "SELECT id, name, mail, address FROM users WHERE";
  const entries = entriesOf([
    call("SELECT users", { statement: `${select} id = ?` }),
    call("SELECT users", { statement: `${select} name = ?` }),
    call("DELETE users", { statement: "DELETE FROM users WHERE id = ?" }),
  ]);
  expect(entries.map((entry) => entry.excerpt)).toEqual([
    "… users WHERE id = ?",
    "… users WHERE name = ?",
    "DELETE FROM users WHERE id = ?",
  ]);
});
