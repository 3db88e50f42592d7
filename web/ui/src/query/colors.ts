// Divides the text in the query box into coloured pieces. Until the server has described the latest
// text, its unchanged beginning and end keep the colours of the previous one.

import type { QueryToken } from "../api";
import type { Query } from "./described";

export interface Piece {
  text: string;
  /** Absent between tokens. */
  kind?: QueryToken["kind"];
  isWrong?: boolean;
}

/** `isTyping`: an error in the last token is not shown, because the rest may be about to come. */
export function piecesOf(text: string, known: Query, isTyping: boolean): Piece[] {
  const moved = mover(known.typed, text);
  const wrong = wrongToken(known, isTyping);
  const pieces: Piece[] = [];
  let done = 0;
  for (const token of known.tokens) {
    const [start, end] = [Math.max(done, moved(token.start)), moved(token.end)];
    if (end <= start) continue;
    if (start > done) pieces.push({ text: text.slice(done, start) });
    pieces.push({ text: text.slice(start, end), kind: token.kind, isWrong: token === wrong });
    done = end;
  }
  if (done < text.length) pieces.push({ text: text.slice(done) });
  return pieces;
}

function wrongToken({ tokens, error }: Query, isTyping: boolean): QueryToken | undefined {
  if (!error) return undefined;
  const token = tokens.find(({ end }) => end > error.position) ?? tokens.at(-1);
  return isTyping && token === tokens.at(-1) ? undefined : token;
}

/** Where an index of `before` is in `after`. Letters added to a token become part of it. */
function mover(before: string, after: string): (index: number) => number {
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  while (head < shorter && before[head] === after[head]) head += 1;
  let tail = 0;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail += 1;
  const letters = /^[\p{L}\p{N}_.]*/u.exec(after.slice(head, after.length - tail))?.[0] ?? "";
  return (index) => {
    if (index < head) return index;
    const isBehind = index > head && index >= before.length - tail;
    return isBehind ? index + after.length - before.length : head + letters.length;
  };
}
