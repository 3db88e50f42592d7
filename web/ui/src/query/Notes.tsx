// What the server says about an answer. A query that a note suggests can be clicked.

import { useQuery } from "@tanstack/react-query";
import { Fragment } from "react";
import { DataLine } from "../components/Data";
import { Notice } from "../design/Notice";
import { describing } from "./described";
import { useAsk } from "./useAsk";

/** What stands before a query that the server offers. */
const OFFER = ": try ";

/** Returns whether a note offers another query. */
export function isSuggestion(note: string): boolean {
  return note.includes(`${OFFER}\``);
}

export function Notes({ notes }: { notes?: readonly string[] | undefined }) {
  return notes?.map((note) => (
    <Notice key={note} tone="warn" className="m-2 text-left wrap-anywhere">
      {note.split(/(`[^`]+`)/).map((part, i, parts) => (
        // Parts have no identity of their own; they are replaced together with their note.
        // oxlint-disable-next-line react/no-array-index-key
        <Fragment key={i}>
          {i % 2 === 0 ? (
            <DataLine text={part} />
          ) : (
            <Code text={part.slice(1, -1)} lead={parts[i - 1] ?? ""} />
          )}
        </Fragment>
      ))}
    </Notice>
  ));
}

/** Notes also quote names and parts of queries. A suggestion has a step, or follows "try". */
function Code({ text, lead }: { text: string; lead: string }) {
  const ask = useAsk();
  const isOffered = lead.endsWith(OFFER);
  const enabled = isOffered || text.includes("|");
  const { data: query } = useQuery({ ...describing(text), enabled });
  const code = <DataLine text={text} className="font-mono" />;
  if (!query || query.error || (!isOffered && query.filter_end === text.length)) return code;
  return (
    <button type="button" className="link text-left underline" onClick={() => void ask(text)}>
      {code}
    </button>
  );
}
