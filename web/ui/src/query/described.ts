// A query with the server's description of it. The UI has no grammar: all that it knows about the
// text of a query comes from here.

import { queryOptions } from "@tanstack/react-query";
import { describeQuery, type QueryDescription } from "../api";

type Description = Omit<QueryDescription, "ids">;

/** Its offsets are indexes: those of `tokens`, `error` and `completion` into `typed`. */
export interface Query extends Description {
  typed: string;
  /** The query that runs and is edited: `typed`, or its translation from another syntax. */
  text: string;
  /** Where `completion` ends. */
  caret: number;
}

/** The server takes addresses of up to 64 KiB, as `Uri` of the crate `http` does. */
const ADDRESS_BYTES_MAX = 65_000;

/** The request for the description of a text, with what can stand at `caret`. */
export function describing(text: string, caret?: number) {
  return queryOptions({
    queryKey: ["query", text, caret],
    queryFn: async ({ client }): Promise<Query> => {
      // A text that was typed is described already.
      const typed = client
        .getQueriesData<Query>({ queryKey: ["query", text] })
        .find(([, one]) => one)?.[1];
      if (typed && caret === undefined) return typed;

      const isTooLong = new URLSearchParams({ text }).toString().length > ADDRESS_BYTES_MAX;
      if (isTooLong || (text === "" && caret === undefined)) return undescribed(text);
      // Without a position, the server also looks up the ids of the query, which takes longer.
      const found = await describeQuery(text, byteLength(text.slice(0, caret ?? 0)));
      return {
        ...withIndexes(text, found),
        typed: text,
        text: found.translated ?? text,
        caret: caret ?? 0,
      };
    },
    staleTime: Infinity,
    retry: false,
    // Without a connection it fails at once, so that the page that waits for it opens.
    networkMode: "always",
  });
}

/** A query about which nothing is known. It may have an OR, so additions put it in brackets. */
export function undescribed(text: string): Query {
  const end = text.length;
  return {
    typed: text,
    text,
    translated: null,
    caret: 0,
    tokens: [],
    error: null,
    result: "records",
    can_tail: true,
    sorted: false,
    filter_end: end,
    records_end: end,
    clauses: [{ start: 0, end, has_or: text !== "", terms: [] }],
    words: [],
    fields: [],
    filter_takes_conditions: true,
    columns: [],
    completion: null,
  };
}

const byteLength = (text: string) => new TextEncoder().encode(text).length;

/** A function from the byte offsets of a text to its indexes. */
export function indexOfByte(text: string): (offset: number) => number {
  const indexes: number[] = [];
  let index = 0;
  for (const character of text) {
    const code = character.codePointAt(0) ?? 0;
    const bytes = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (let byte = 0; byte < bytes; byte += 1) indexes.push(index);
    index += character.length;
  }
  return (offset) => indexes[offset] ?? text.length;
}

function withIndexes(text: string, found: QueryDescription): Description {
  const [typed, runs] = [indexOfByte(text), indexOfByte(found.translated ?? text)];
  const { error, completion } = found;
  return {
    ...found,
    tokens: found.tokens.map((token) => moved(token, typed)),
    error: error && { ...error, position: typed(error.position) },
    completion: completion && { ...completion, start: typed(completion.start) },
    filter_end: runs(found.filter_end),
    records_end: runs(found.records_end),
    clauses: found.clauses.map((clause) => ({
      ...moved(clause, runs),
      terms: clause.terms.map((term) => moved(term, runs)),
    })),
  };
}

function moved<Part extends { start: number; end: number }>(
  part: Part,
  to: (at: number) => number,
) {
  return { ...part, start: to(part.start), end: to(part.end) };
}
