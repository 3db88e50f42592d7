// Edits of the query text. What was typed stays as it was typed; conditions are added beside it.

import { tokens } from "./grammar";

/** Characters that may stand in a field name without being read as something else. */
const FIELD_NAME = /^[A-Za-z_@][\w.@/-]*$/;

export function canFilter(field: string): boolean {
  return FIELD_NAME.test(field);
}

export function quote(value: string): string {
  return `"${value.replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`;
}

/** `field:value`, quoted when the value could be read otherwise; negated with `-`. */
export function condition(field: string, value: string, excluded = false): string {
  const bare = /^[A-Za-z0-9_][\w.@-]*$/.test(value) && !/^(AND|OR|NOT)$/.test(value);
  return `${excluded ? "-" : ""}${field}:${bare ? value : quote(value)}`;
}

/**
 * Adds a condition to a query: before a pipe, and with brackets around an OR that it would split.
 */
export function addCondition(query: string, added: string): string {
  const { search, pipe } = splitPipe(query);
  const typed = search.trim();
  const both = typed === "" ? added : `${hasTopLevelOr(typed) ? `(${typed})` : typed} ${added}`;
  return pipe === "" ? both : `${both} ${pipe}`;
}

/** Removes a condition that stands in a query by itself. */
export function removeCondition(query: string, removed: string): string {
  for (const token of tokens(query)) {
    if (token.depth !== 0 || token.kind !== "field") continue;
    const from =
      query.slice(0, token.start).endsWith("-") && removed.startsWith("-")
        ? token.start - 1
        : token.start;
    if (!query.slice(from).startsWith(removed)) continue;
    const rest = query.slice(from + removed.length);
    if (rest === "" || /^\s/.test(rest)) return (query.slice(0, from) + rest.trimStart()).trim();
  }
  return query;
}

/** Whether a condition stands in a query by itself, joined to the rest by AND. */
export function hasCondition(query: string, wanted: string): boolean {
  return !hasTopLevelOr(splitPipe(query).search) && removeCondition(query, wanted) !== query;
}

export interface TopCondition {
  text: string;
  /** The query without it. */
  rest: string;
  /** Of `field:value`; null of all else. */
  field: string | null;
  value: string | null;
}

/** The parts of a query that all have to hold; none where it has an OR of its own. */
export function topConditions(query: string): TopCondition[] {
  const { search } = splitPipe(query);
  if (hasTopLevelOr(search)) return [];
  const parts = [...tokens(search)].filter(
    (token) => token.depth === 0 && !["and", "not", "open", "close"].includes(token.kind),
  );
  return parts.map(({ start }, i) => {
    const end = parts[i + 1]?.start ?? search.length;
    const text = search
      .slice(start, end)
      .replace(/\s+(AND\s*)?(NOT|-)?\s*$/, "")
      .trim();
    const from = search.slice(0, start).endsWith("-") ? start - 1 : start;
    const rest = `${search.slice(0, from)} ${search.slice(start + text.length)}`
      .replace(/\s+/g, " ")
      .trim();
    const match = /^([\w.@/-]+):("?)([^"()*]+)\2$/.exec(text);
    return {
      text: search.slice(from, start) + text,
      rest,
      field: match?.[1] ?? null,
      value: match?.[3] ?? null,
    };
  });
}

/** Whether a text has conditions on fields or a pipe: then it is a query, and no prose. */
export function hasConditions(text: string): boolean {
  for (const { kind } of tokens(text)) if (kind === "field" || kind === "pipe") return true;
  return false;
}

/** Whether a condition on one of these fields stands in a query. */
export function hasConditionOn(query: string, fields: readonly string[]): boolean {
  for (const { kind, text } of tokens(query)) {
    if (kind === "field" && fields.includes(/^"?([\w.@/-]+)/.exec(text)?.[1]?.toLowerCase() ?? ""))
      return true;
  }
  return false;
}

/** Several queries that all have to hold. */
export function allOf(...queries: readonly (string | undefined)[]): string {
  return queries.reduce<string>(
    (all, query) => (query?.trim() ? addCondition(all, inBrackets(query)) : all),
    "",
  );
}

export function noneOf(query: string): string {
  return `-(${query.trim()})`;
}

function inBrackets(query: string): string {
  return hasTopLevelOr(query) ? `(${query.trim()})` : query.trim();
}

function hasTopLevelOr(query: string): boolean {
  for (const token of tokens(query)) if (token.depth === 0 && token.kind === "or") return true;
  return false;
}

/** What is searched for, and what is made of it. */
export function splitPipe(query: string): { search: string; pipe: string } {
  for (const token of tokens(query)) {
    if (token.depth === 0 && token.kind === "pipe") {
      return { search: query.slice(0, token.start), pipe: query.slice(token.start) };
    }
  }
  return { search: query, pipe: "" };
}

/** In these scripts, one character is often a word. */
const UNSPACED = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}]/u;

/**
 * The words and phrases that a reader would like to see marked in the results, lower case. Those
 * that must not be there are not.
 */
export function wordsToMark(query: string): string[] {
  const words: string[] = [];
  let negated = false;
  let negatedFrom: number | null = null;
  for (const { kind, text, depth } of tokens(splitPipe(query).search)) {
    if (kind === "not") {
      negated = !negated;
      continue;
    }
    if (kind === "open" && negated) negatedFrom ??= depth;
    if (kind === "close" && depth === negatedFrom) negatedFrom = null;
    // A star within a word stands for letters that are not known.
    const word = (
      kind === "word"
        ? text.replace(/\*$/, "").replace(/^[^\p{L}\p{N}*]+|[^\p{L}\p{M}\p{N}*]+$/gu, "")
        : text
    ).toLowerCase();
    const isText = kind === "phrase" || (kind === "word" && !word.includes("*"));
    const isLongEnough = word.length > 1 || UNSPACED.test(word);
    if (isText && !negated && negatedFrom === null && isLongEnough) words.push(word);
    negated = false;
  }
  return words;
}

/** The column of a byte offset, for a caret below the text. */
export function columnOfByte(query: string, byteOffset: number): number {
  const bytes = new TextEncoder().encode(query).slice(0, byteOffset);
  return [...new TextDecoder().decode(bytes)].length;
}

/** Quotes an argument for a POSIX shell. */
export function shellQuote(argument: string): string {
  return /^[\w@%+=:,./-]+$/.test(argument) ? argument : `'${argument.replaceAll("'", `'\\''`)}'`;
}
