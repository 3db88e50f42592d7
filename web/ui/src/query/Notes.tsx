// What the server says about an answer. A query that a note suggests can be clicked.

import { useQuery } from "@tanstack/react-query";
import { DataLine } from "../components/Data";
import { Notice } from "../design/Notice";
import { describing } from "./described";
import { useAsk } from "./useAsk";

export function Notes({ notes }: { notes?: readonly string[] | undefined }) {
  return notes?.map((note) => (
    <Notice key={note} tone="warn" className="m-2 text-left wrap-anywhere">
      {note.split(/(`[^`]+`)/).map((part, i) =>
        // Parts have no identity of their own; they are replaced together with their note.
        // oxlint-disable-next-line react/no-array-index-key
        i % 2 === 0 ? <DataLine key={i} text={part} /> : <Code key={i} text={part.slice(1, -1)} />,
      )}
    </Notice>
  ));
}

/** Notes also quote names and parts of queries. Only a whole query with a step is a suggestion. */
function Code({ text }: { text: string }) {
  const ask = useAsk();
  const { data: query } = useQuery({ ...describing(text), enabled: text.includes("|") });
  const code = <DataLine text={text} className="font-mono" />;
  if (!query || query.error || query.filter_end === text.length) return code;
  return (
    <button type="button" className="link text-left underline" onClick={() => void ask(text)}>
      {code}
    </button>
  );
}
