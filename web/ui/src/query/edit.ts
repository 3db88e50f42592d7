// Edits of the query text. What was typed stays as it was typed; conditions are added beside it.

import type { QueryClause, QueryTerm } from "../api";
import type { Query } from "./described";

/** Characters that may stand in a field name without being read as something else. */
const FIELD_NAME = /^[A-Za-z_@][\w.@/-]*$/;

export function canFilter(field: string): boolean {
  return FIELD_NAME.test(field);
}

/** A field name, quoted when it could be read otherwise. */
export function fieldName(field: string): string {
  return FIELD_NAME.test(field) ? field : quote(field);
}

export function quote(value: string): string {
  return `"${value.replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`;
}

/** Undoes `literal`. */
export function unquote(text: string): string {
  return text.startsWith('"') ? text.slice(1, -1).replaceAll(/\\(["\\])/g, "$1") : text;
}

/** A value, quoted when it could be read otherwise. */
export function literal(value: string): string {
  const bare = /^[A-Za-z0-9_][\w.@-]*$/.test(value) && !/^(AND|OR|NOT)$/.test(value);
  return bare ? value : quote(value);
}

/** `field:value`; negated with `-`. */
export function condition(field: string, value: string, excluded = false): string {
  return `${excluded ? "-" : ""}${fieldName(field)}:${literal(value)}`;
}

/** The query without the steps that make a table or patterns of its records. */
export function withoutTable(query: Query): Query {
  if (query.records_end === query.text.length) return query;
  return { ...query, text: query.text.slice(0, query.records_end), result: "records", columns: [] };
}

/** The part of a query that passes records. */
export function recordsPart(query: Query): string {
  return query.text.slice(0, query.records_end).trim();
}

/** The steps that make a table or patterns of the records; empty if there are none. */
export function tablePart(query: Query): string {
  return query.text.slice(query.records_end).trim();
}

/** A step that keeps all records, and gives way to the first condition that is added. */
const KEEP_ALL = "| where *";

/** The records of a query, written so that `allOf` can add conditions to them. */
export function narrowable(query: Query): string {
  if (query.records_end === query.filter_end) return filterOf(query);
  const last = query.clauses.at(-1);
  const isOpen = last?.end === query.records_end && !last.has_or;
  return isOpen ? recordsPart(query) : `${recordsPart(query)} ${KEEP_ALL}`;
}

function filterOf({ text, filter_end, clauses }: Query): string {
  const filter = text.slice(0, filter_end).trim();
  return clauses[0]?.has_or ? `(${filter})` : filter;
}

/** Conditions that all have to hold. None has an OR of its own; the first may be `narrowable`. */
export function allOf(...conditions: readonly (string | undefined)[]): string {
  const [first = "", ...added] = conditions.map((one) => one?.trim()).filter(Boolean);
  const givesWay = added.length > 0 && first.endsWith(KEEP_ALL);
  return [givesWay ? first.slice(0, -" *".length) : first, ...added].join(" ");
}

const joined = (...parts: string[]) =>
  parts
    .map((part) => part.trim())
    .filter(Boolean)
    .join(" ");

/**
 * Narrows the records of a query. The filter takes the condition, because it uses the index, unless
 * a step could change the outcome: then it comes after the steps.
 */
export function addCondition(query: Query, added: string): string {
  const usesSteps = query.fields.some((field) => added.includes(field));
  if (query.filter_takes_conditions && !usesSteps)
    return joined(filterOf(query), added, query.text.slice(query.filter_end));
  return joined(allOf(narrowable(query), added), tablePart(query));
}

/** All records of the requests that have a match. Null if the query cannot be written so. */
export function wholeRequests(query: Query): string | null {
  const filter = recordsPart(query);
  const isPlain = query.records_end === query.filter_end && !query.error;
  return isPlain && !["", "*"].includes(filter) ? `* | where journey(${filter})` : null;
}

/** The conditions that every record of a query fulfils. */
export function requiredTerms(query: Query): QueryTerm[] {
  return query.clauses.flatMap((clause) => (clause.has_or ? [] : clause.terms));
}

/** `field:a`, or `field:(a OR b)`. */
export function anyOf(field: string, values: readonly string[]): string {
  const name = fieldName(field);
  const literals = values.map(literal).join(" OR ");
  return values.length === 1 ? `${name}:${literals}` : `${name}:(${literals})`;
}

/** The values that a query allows for a field, and the term that says so. */
export interface Selection {
  term: QueryTerm;
  values: string[];
}

/** Finds a term with one value, or with a list as `anyOf` writes it. */
export function selectionOf(query: Query, field: string): Selection | undefined {
  for (const term of requiredTerms(query)) {
    if (term.negated || term.field !== field) continue;
    if (term.value !== null) return { term, values: [term.value] };
    const values = query.tokens
      .filter(({ start, end }) => start >= term.start && end <= term.end)
      .filter(({ kind }) => kind === "value" || kind === "text")
      .map(({ start, end }) => unquote(query.text.slice(start, end)));
    if (anyOf(field, values) === textOf(query, term)) return { term, values };
  }
  return undefined;
}

/** Returns the values of a field that a query excludes, each with the term that says so. */
export function exclusionsOf(query: Query, field: string): Map<string, QueryTerm> {
  const terms = requiredTerms(query).filter((term) => term.negated && term.field === field);
  return new Map(terms.flatMap((term) => (term.value === null ? [] : [[term.value, term]])));
}

/** The query with exactly these values of a field; with none, it allows all. */
export function withValues(query: Query, field: string, values: readonly string[]): string {
  const term = selectionOf(query, field)?.term;
  if (values.length === 0) return term ? removeTerm(query, term) : query.text;
  const wanted = anyOf(field, values);
  return term ? replaceTerm(query, term, wanted) : addCondition(query, wanted);
}

export function textOf({ text }: Query, { start, end }: QueryTerm): string {
  return text.slice(start, end);
}

/** The query with another condition in place of one of its required terms. */
export function replaceTerm({ text }: Query, { start, end }: QueryTerm, other: string): string {
  return (text.slice(0, start) + other + text.slice(end)).trim();
}

/** The query without one of its required terms, and without a `where` that has no other. */
export function removeTerm(query: Query, term: QueryTerm): string {
  const clause = query.clauses.find(({ terms }) => terms.includes(term));
  const [start, end] = clause ? removedRange(clause, term) : [0, 0];
  return joined(query.text.slice(0, start), query.text.slice(end));
}

/** An AND between the term and its neighbour goes with it. */
function removedRange({ start, end, terms }: QueryClause, term: QueryTerm): [number, number] {
  const index = terms.indexOf(term);
  const [before, after] = [terms[index - 1], terms[index + 1]];
  if (before) return [before.end, term.end];
  return after ? [term.start, after.start] : [start, end];
}

/** Whether the filter or a `where` tests one of these fields. */
export function hasConditionOn(query: Query, fields: readonly string[]): boolean {
  const tested = query.clauses.flatMap(({ terms }) => terms.map((term) => term.field));
  return tested.some((field) => field !== null && fields.includes(field.toLowerCase()));
}

/** Quotes an argument for a POSIX shell. */
export function shellQuote(argument: string): string {
  return /^[\w@%+=:,./-]+$/.test(argument) ? argument : `'${argument.replaceAll("'", `'\\''`)}'`;
}
