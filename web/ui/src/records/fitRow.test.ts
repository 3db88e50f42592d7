import { expect, it } from "vitest";
import type { Row } from "../api";
import { columnsOf } from "../text/excerpt";
import { fitRow } from "./fitRow";

type Options = Parameters<typeof fitRow>[1];

/** Parts from a text with its marks in brackets. */
const parts = (text: string) => text.split(/[[\]]/);
const pair = (kind: Row["pairs"][number]["kind"], key: string, value: string) => ({
  kind,
  key,
  value: parts(value),
});
const row = (message: string, ...pairs: Row["pairs"]): Row => ({ message: parts(message), pairs });

function line(given: Row, options: Options): string {
  const text = (all: readonly string[]) =>
    all.map((part, i) => (i % 2 ? `[${part}]` : part)).join("");
  const { message, reasons, others } = fitRow(given, options);
  const pairs = [...reasons, ...others].map(({ key, value }) => `${text(key)}=${text(value)}`);
  return [text(message), ...pairs].join(" ");
}

const FILLER = "lorem ipsum ".repeat(170);

it("shows a short row whole, and no field twice", () => {
  const sent = row(
    "send failed",
    pair("match", "error", "i/o [timeout]"),
    pair("field", "to", "bo"),
  );
  expect(line(sent, { room: 80 })).toBe("send failed error=i/o [timeout] to=bo");
  expect(line(sent, { room: 80, columns: ["to", "error"] })).toBe(
    "send failed error=i/o [timeout]",
  );
});

it("marks the key of a pair that matched by it", () => {
  expect(line(row("ok", pair("match", "user", "bo")), { room: 80 })).toBe("ok [user]=bo");
});

it("moves a pair with a further word before the others", () => {
  const given = row("ok", pair("field", "a", FILLER), pair("field", "db", "Redis down"));
  expect(line(given, { room: 80, words: ["redis"] })).toMatch(/^ok db=\[Redis\] down a=/);
});

it("cuts around a match, and splits no character", () => {
  expect(line(row(`${FILLER}[refused]`), { room: 27 })).toBe("lorem ipsum lo…sum [refused]");
  for (let room = 10; room < 30; room += 1)
    expect(line(row(`${"😀".repeat(99)}[a]${"😀".repeat(99)}`), { room })).not.toMatch(/\p{Cs}/u);
});

it.each([
  row(`${FILLER}[alpha] ${FILLER}[beta] [alpha]${FILLER}[gamma]`),
  row(
    `${"Error\n\tat 日本語\u202E".repeat(30)}[alpha]`,
    pair("match", "a.very.long.key".repeat(9), `${FILLER}[beta]${FILLER}`),
    pair("error", "error", `${FILLER}[gamma]`),
  ),
  row(
    FILLER,
    ...["alpha", "beta", "gamma"].map((word) => pair("match", word, `${FILLER}[${word}]${FILLER}`)),
    pair("error", "error", FILLER),
  ),
])("shows every match within the line: %#", (given) => {
  for (let room = 64; room <= 200; room += 1) {
    const { message, reasons } = fitRow(given, { room });
    const texts = [message, ...reasons.flatMap(({ key, value }) => [[" "], key, ["="], value])];
    expect(columnsOf(texts.flat())).toBeLessThanOrEqual(room);
    for (const word of ["[alpha]", "[beta]", "[gamma]"])
      expect(line(given, { room })).toContain(word);
  }
});
