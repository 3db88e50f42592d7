// Filters, groups and counts what the server lists.

import type { Alert, AlertRule } from "../api";

type Labels = Record<string, string>;

/** All alerts of a rule have these. */
const OWN_LABELS = new Set(["alertname", "tenant"]);

export function labelTexts(labels: Labels = {}): string[] {
  return Object.entries(labels).flatMap(([name, value]) =>
    OWN_LABELS.has(name) ? [] : `${name}=${value}`,
  );
}

function hasWords(find: string, texts: () => (string | undefined)[]): boolean {
  if (find.trim() === "") return true;
  const text = texts().join("\n").toLowerCase();
  return find
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

export function alertMatches(alert: Alert, find: string): boolean {
  const { rule, summary, cause, labels } = alert;
  return hasWords(find, () => [rule, summary, cause?.summary, ...labelTexts(labels)]);
}

export function ruleMatches(rule: AlertRule, find: string): boolean {
  return hasWords(find, () => [rule.name, rule.query, ...labelTexts(rule.labels)]);
}

/** In the order of their first alerts. A rule with a thousand alerts then buries no other. */
export function byRule(alerts: readonly Alert[]): [string, Alert[]][] {
  const groups = new Map<string, Alert[]>();
  for (const alert of alerts) {
    const group = groups.get(alert.rule);
    if (group) group.push(alert);
    else groups.set(alert.rule, [alert]);
  }
  return [...groups];
}

/** The number of alerts that fire within each of `count` equal parts of a time, in milliseconds. */
export function firingCounts(
  alerts: readonly Pick<Alert, "fired" | "ended">[],
  [start, end]: readonly [number, number],
  count: number,
): number[] {
  const partAt = (time: string) => ((Date.parse(time) - start) / (end - start)) * count;
  const counts = Array.from({ length: count }, () => 0);
  for (const { fired, ended } of alerts) {
    if (fired === null) continue;
    const first = Math.max(0, Math.min(count - 1, Math.floor(partAt(fired))));
    const after = ended === null ? count : Math.min(count, Math.max(first + 1, partAt(ended)));
    for (let part = first; part < after; part += 1) counts[part] = (counts[part] ?? 0) + 1;
  }
  return counts;
}
