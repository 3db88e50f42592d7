import { expect, it } from "vitest";
import { piecesOf } from "./colors";
import { indexOfByte, undescribed, type Query } from "./described";

const KNOWN: Query = {
  ...undescribed("level:wran abc"),
  tokens: [
    { start: 0, end: 5, kind: "field" },
    { start: 5, end: 6, kind: "operator" },
    { start: 6, end: 10, kind: "value" },
    { start: 11, end: 14, kind: "word" },
  ],
};

const shown = (text: string, known = KNOWN, isTyping = true) =>
  piecesOf(text, known, isTyping)
    .map(({ kind, text: piece, isWrong }) =>
      kind ? `${isWrong ? "!" : kind[0]}[${piece}]` : piece,
    )
    .join("");

it("keeps the colours of the last answer around an edit", () => {
  expect(shown("level:wran abc")).toBe("f[level]o[:]v[wran] w[abc]");
  expect(shown("level:wran abcd (")).toBe("f[level]o[:]v[wran] w[abcd] (");
  expect(shown("levXel:wran abc")).toBe("f[levXel]o[:]v[wran] w[abc]");
  expect(shown("level:w abc")).toBe("f[level]o[:]v[w] w[abc]");
});

it("shows every character once, whatever has changed", () => {
  for (const text of ["", "x", "abc", "level:wran abc abc", "a level:wran", "leabc", "😀"]) {
    const pieces = piecesOf(text, KNOWN, true).map((piece) => piece.text);
    expect(pieces.join("")).toBe(text);
  }
});

it("marks an error, but not in the word that is being typed", () => {
  const wrongAt = (position: number) => ({ ...KNOWN, error: { message: "", position } });
  expect(shown(KNOWN.text, wrongAt(6))).toContain("![wran]");
  expect(shown(KNOWN.text, wrongAt(14))).not.toContain("!");
  expect(shown(KNOWN.text, wrongAt(14), false)).toContain("![abc]");
});

it("finds the index of a byte offset", () => {
  expect([4, 99].map(indexOfByte("abc ("))).toEqual([4, 5]);
  expect(indexOfByte("größe:(")(8)).toBe(6);
  expect(indexOfByte("😀 (")(5)).toBe(3);
});
