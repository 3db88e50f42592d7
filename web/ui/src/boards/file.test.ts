import { expect, test } from "vitest";
import { boardOf, fileOf } from "./file";

const board = { name: "Größe 🚀", panels: [{ title: "é", query: "a\nb", show: "chart" as const }] };
const text = fileOf(board).replaceAll("\n", "\r\n");

test.each([text, `\ufeff${text}`])("a file is read in UTF-8 and UTF-16: %#", (content) => {
  const utf16 = () => Buffer.from(content, "utf16le");
  for (const bytes of [Buffer.from(content), utf16(), utf16().swap16()])
    expect(boardOf(bytes)).toEqual(board);
});

test.each([
  ["", "empty"],
  ["{,}", "not valid JSON"],
  ["null", 'no list "panels"'],
  ['{"name":"\xe9"}', "Save it as UTF-8"],
  ['{"panels":[null]}', 'Panel 1 needs a text as "title"'],
  ['{"panels":[{"title":"a"}]}', '"query"'],
  ['{"panels":[{"title":"a","query":"","show":"pie"}]}', '"show"'],
])("%s is refused: %s", (content, cause) => {
  expect(() => boardOf(Buffer.from(content, "latin1"))).toThrow(cause);
});
