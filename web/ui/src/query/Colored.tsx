// The text of the query box in colours. The box itself lies over it, with invisible letters.

import { piecesOf } from "./colors";
import type { Query } from "./described";

interface ColoredProps {
  text: string;
  known: Query;
  isTyping: boolean;
}

export function Colored({ text, known, isTyping }: ColoredProps) {
  return (
    <div aria-hidden="true" className="query-colors">
      {piecesOf(text, known, isTyping).map((piece, i) => (
        // Pieces have no identity of their own; they are replaced together with their text.
        // oxlint-disable-next-line react/no-array-index-key
        <span key={i} data-kind={piece.kind} data-wrong={piece.isWrong || undefined}>
          {piece.text}
        </span>
      ))}
      {/* An empty last line has a height, as in the box. */}
      {"\n"}
    </div>
  );
}
