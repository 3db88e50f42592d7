// Cuts a text around its marks.
//
// A text is in *parts*, as the server gives it: those at odd places are marked. *Context* is the
// number of characters that stay before a mark. All other lengths grow with it, so that one number
// says how much of a row is shown.

import { markWords, visibleText } from "./visible";

export type Parts = readonly string[];

/** Indexes into the whole text. The end is exclusive. */
interface Stretch {
  start: number;
  end: number;
}

export interface MarkedText {
  text: string;
  marks: readonly Stretch[];
  /** The first mark of each different text. These stay, however short the excerpt is. */
  anchors: readonly Stretch[];
}

/** A regular expression can mark any number of different texts. */
const ANCHORS_MAX = 4;
const MARK_LENGTH_MIN = 4;
export const ELLIPSIS = "…";

/** Reads the parts of a text, and marks further words in it. */
export function markedText(given: Parts, words: readonly string[] = []): MarkedText {
  const pieces = given.map((text, i) => ({ text, kind: i % 2 === 0 ? "text" : "mark" }) as const);
  const marks: Stretch[] = [];
  const anchors = new Map<string, Stretch>();
  let start = 0;
  for (const { text, kind } of markWords(pieces, words)) {
    const mark = { start, end: start + text.length };
    start = mark.end;
    if (kind !== "mark" || text === "") continue;
    marks.push(mark);
    const word = text.toLowerCase();
    if (anchors.size < ANCHORS_MAX && !anchors.has(word)) anchors.set(word, mark);
  }
  return { text: given.join(""), marks, anchors: [...anchors.values()] };
}

/** Returns the first `head` characters and the anchors with their context, joined by "…". */
export function excerpt(marked: MarkedText, head: number, context: number): Parts {
  const { text, marks } = marked;
  const parts = [""];
  let at = 0;
  for (const { start, end } of keptStretches(marked, head, context)) {
    if (start > at) parts[parts.length - 1] += ELLIPSIS;
    at = start;
    for (const mark of marks) {
      if (mark.start >= end) break;
      if (mark.end <= at) continue;
      const from = Math.max(at, mark.start);
      parts[parts.length - 1] += text.slice(at, from);
      at = Math.min(end, mark.end);
      parts.push(text.slice(from, at), "");
    }
    parts[parts.length - 1] += text.slice(at, end);
    at = end;
  }
  if (at < text.length) parts[parts.length - 1] += ELLIPSIS;
  return parts;
}

function keptStretches({ text, anchors }: MarkedText, head: number, context: number): Stretch[] {
  // A long mark is cut too, but later than what surrounds it.
  const around = anchors.map(({ start, end }) => ({
    start: start - Math.floor(context),
    end: Math.min(end + 2 * context, start + MARK_LENGTH_MIN + 12 * context),
  }));

  // An ellipsis in place of one character would save nothing.
  const kept = [{ start: 0, end: boundary(text, head) }];
  for (const wanted of around) {
    const start = boundary(text, wanted.start);
    const end = boundary(text, wanted.end);
    const last = kept.at(-1);
    if (last && start <= last.end + 1) last.end = Math.max(last.end, end);
    else kept.push({ start, end });
  }
  const last = kept.at(-1);
  if (last?.end === text.length - 1) last.end = text.length;
  return kept;
}

/** The nearest index within the text that splits no character. */
function boundary(text: string, index: number): number {
  const within = Math.max(0, Math.min(text.length, Math.floor(index)));
  return /[\uDC00-\uDFFF]/.test(text.charAt(within)) && within > 0 ? within + 1 : within;
}

/** Beyond Latin, Greek and Cyrillic, a character may come from a wider font. */
const WIDE = /[^\u0020-\u052F…]/gu;

/** Returns at most how many columns of a monospaced font a text takes. */
export function columnsOf(parts: Parts): number {
  const text = visibleText(parts.join(""));
  return text.replace(WIDE, "ww").length;
}
