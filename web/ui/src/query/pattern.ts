// From a pattern of messages back to its records.

import { quote } from "./edit";

/** A query for the records of a pattern: the texts between what varies. */
export function patternQuery(pattern: string): string {
  return conditionsOf(pattern).join(" ");
}

/** The condition for all other records. It is empty if the pattern has no words. */
export function patternExclusion(pattern: string): string {
  const conditions = conditionsOf(pattern);
  if (conditions.length === 0) return "";
  return conditions.length === 1 ? `-${conditions[0]}` : `-(${conditions.join(" ")})`;
}

function conditionsOf(pattern: string): string[] {
  const texts = pattern.split(/<(?:\*|[a-z]+)>/).map((text) => text.trim());
  const phrases = texts.filter((text) => /[\p{L}\p{N}]{2}/u.test(text));
  return phrases.map((text) => `body:${quote(text)}`);
}
