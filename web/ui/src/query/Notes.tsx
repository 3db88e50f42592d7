// What the server says about an answer. A query that a remark offers can be clicked.

import { Fragment } from "react";
import type { Remark } from "../api";
import { DataLine } from "../components/Data";
import { Notice } from "../design/Notice";
import { useAsk } from "./useAsk";

interface NotesProps {
  remarks?: readonly Remark[] | undefined;
  /** The sentences of an answer that has no remarks. */
  notes?: readonly string[] | undefined;
}

export function Notes({ remarks, notes }: NotesProps) {
  const ask = useAsk();
  const all: readonly Sentence[] = remarks ?? notes?.map((text) => ({ text })) ?? [];
  return all.map((remark) => (
    <Notice key={remark.text} tone="warn" className="m-2 text-left wrap-anywhere">
      <RemarkText remark={remark} onRun={(q) => void ask(q)} />
    </Notice>
  ));
}

type Sentence = Pick<Remark, "text" | "query">;

/** The query is a button where the sentence quotes it, or else after the sentence. */
export function RemarkText({ remark, onRun }: { remark: Sentence; onRun: (q: string) => void }) {
  const { text, query } = remark;
  if (query === undefined) return <Quoting text={text} />;
  const quoted = `\`${query}\``;
  const at = text.lastIndexOf(quoted);
  return (
    <>
      <Quoting text={at < 0 ? `${text} ` : text.slice(0, at)} />
      <button type="button" className="link text-left underline" onClick={() => onRun(query)}>
        <DataLine text={query || "*"} className="font-mono" />
      </button>
      {at >= 0 && <Quoting text={text.slice(at + quoted.length)} />}
    </>
  );
}

/** Names and parts of queries stand in backticks. */
function Quoting({ text }: { text: string }) {
  return text.split(/`([^`]+)`/).map((part, i) => (
    // Parts have no identity of their own; they are replaced together with their text.
    // oxlint-disable-next-line react/no-array-index-key
    <Fragment key={i}>
      <DataLine text={part} className={i % 2 === 0 ? "" : "font-mono"} />
    </Fragment>
  ));
}
