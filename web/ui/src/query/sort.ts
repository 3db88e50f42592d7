// The step `sort` as the headings of a list write it: one field, after all other steps on records.

import type { Query } from "./described";
import { quote, recordsPart, tablePart, unquote } from "./edit";

export interface FieldSort {
  field: string;
  desc: boolean;
}

const LAST_SORT = /\|\s*sort\s+(-?)([A-Za-z_][\w.]*|"(?:[^"\\]|\\.)*")$/;
/** In a step, other characters of a name could be arithmetic. */
const PLAIN_NAME = /^[A-Za-z_][\w.]*$/;

/** Returns the order of the records, if a heading could have written it. */
export function sortOf(query: Query): FieldSort | null {
  const [, sign, name] = (query.sorted && LAST_SORT.exec(recordsPart(query))) || [];
  return name === undefined ? null : { field: unquote(name), desc: sign === "-" };
}

/** Returns the query with another order in place of that one. Null only removes it. */
export function withSort(query: Query, sort: FieldSort | null): string {
  const records = recordsPart(query);
  const unsorted = sortOf(query) ? records.replace(LAST_SORT, "").trim() : records;
  return [unsorted, sort && stepOf(sort), tablePart(query)].filter(Boolean).join(" ");
}

function stepOf({ field, desc }: FieldSort): string {
  return `| sort ${desc ? "-" : ""}${PLAIN_NAME.test(field) ? field : quote(field)}`;
}
