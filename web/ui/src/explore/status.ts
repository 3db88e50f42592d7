// Makes one field of the HTTP status, whichever key holds it.
//
// The condition `status:500` tests every key of a code. The value of `status` is not always that
// code: for a span it is `ok`, `error` or `unset`, and a log may have a word in the key `status`.
// The code of these records is read from `status_code`.

import {
  facets,
  fieldValues,
  journeys,
  type Facet,
  type FacetsParameters,
  type JourneysParameters,
  type JourneySummary,
} from "../api";
import type { Query } from "../query/described";
import { addCondition, textOf, withoutTable } from "../query/edit";
import { fieldOf } from "../records/message";

const STATUS = "status";
const STATUS_CODE = "status_code";
const STATUS_KEY = "attr.status";
/** The condition for the records whose `status` is a word. */
const HAS_STATUS_WORD = "(kind:span OR (attr.status:* -attr.status>=0))";
/** It says nothing about a span. */
const UNSET = "unset";

const isCode = (value: string) => /^\d/.test(value);

type Counts = Omit<Facet, "name">;

const NO_STATUS: Facet = { name: STATUS, values: [], other: 0, exact: true };
/** It turns the counts of `status` into lower bounds. */
const UNKNOWN: Counts = { values: [], other: 0, exact: false };

/** Asks for the facets of a query, with all codes in that of `status`. */
export async function facetsWithStatus(query: Query, asked: FacetsParameters, signal: AbortSignal) {
  const parts = [STATUS_CODE, STATUS_KEY].filter((name) => !asked.names.includes(name));
  const answer = await facets({ ...asked, names: [...asked.names, ...parts] }, signal);
  const status = await wholeStatus(answer.facets, query, asked, signal);
  const others = answer.facets.filter(({ name }) => name !== STATUS && !parts.includes(name));
  return { ...answer, facets: status.values.length > 0 ? [...others, status] : others };
}

async function wholeStatus(
  found: readonly Facet[],
  query: Query,
  { start, end, limit, find = "" }: FacetsParameters,
  signal: AbortSignal,
): Promise<Facet> {
  const facetOf = (name: string) => found.find((facet) => facet.name === name) ?? NO_STATUS;
  const status = facetOf(STATUS);
  const words = status.values.filter(({ value }) => !isCode(value));
  // A search for digits lists no words, although there may be some.
  if (words.length === 0 && !isCode(find)) return status;

  // Without a code in the key `status`, `status_code` has all codes that the query allows.
  const unselected = withAnyStatus(query);
  const isKeyUsed = facetOf(STATUS_KEY).values.some(({ value }) => isCode(value));
  if (!isKeyUsed && unselected.text === query.text)
    return withCodes({ ...status, values: words }, facetOf(STATUS_CODE));

  // The other fields of the sidebar stay if this request fails.
  const q = addCondition(withoutTable(unselected), HAS_STATUS_WORD);
  const asked = { name: STATUS_CODE, q, ...(start && { start }), ...(end && { end }), limit };
  const hidden: Counts = await fieldValues(asked, signal).catch(() => UNKNOWN);
  const values = hidden.values.filter(({ value }) => value.includes(find));
  return withCodes(status, { ...hidden, values });
}

/** Takes the chosen values of `status` out of a query, as a facet does. All offsets stay valid. */
function withAnyStatus(query: Query): Query {
  const [filter] = query.clauses;
  let { text } = query;
  for (const term of filter && !filter.has_or ? filter.terms : []) {
    const selects = term.value !== null || textOf(query, term).includes(":(");
    if (selects && !term.negated && term.field === STATUS)
      text = text.slice(0, term.start) + "*".padEnd(term.end - term.start) + text.slice(term.end);
  }
  return { ...query, text };
}

/** Adds the codes of the records whose `status` is a word to the facet of `status`. */
export function withCodes(status: Facet, hidden: Counts): Facet {
  const codes = hidden.values.filter(({ value }) => isCode(value));
  const counts = new Map<string, number>();
  for (const { value, count } of [...status.values, ...codes])
    counts.set(value, (counts.get(value) ?? 0) + count);
  counts.delete(UNSET);

  // A value that one of two lists has left out may have more records than its count says.
  const other = status.other + hidden.other;
  return {
    ...status,
    values: [...counts]
      .map(([value, count]) => ({ value, count }))
      .toSorted((a, b) => b.count - a.count),
    other,
    exact: status.exact && hidden.exact && other === 0,
  };
}

/** Lists journeys. Their field `status` is the code wherever they have one. */
export async function journeysWithStatus(wanted: JourneysParameters, signal?: AbortSignal) {
  if (!wanted.fields?.includes(STATUS)) return journeys(wanted, signal);
  const fields = [...new Set([...wanted.fields, STATUS_CODE])];
  const answer = await journeys({ ...wanted, fields }, signal);
  return { ...answer, journeys: answer.journeys.map(withCode) };
}

export function withCode<Row extends Pick<JourneySummary, "fields">>(row: Row): Row {
  const status = fieldOf(row, STATUS);
  if (status === "" || isCode(status)) return row;
  const shown = row.fields?.[STATUS_CODE] ?? (status === UNSET ? null : status);
  return { ...row, fields: { ...row.fields, [STATUS]: shown } };
}
