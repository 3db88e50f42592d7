// The queries that were run in this browser, most recent first.

import { store, storedTexts } from "../session/stored";

const STORAGE_KEY = "needle.history";
export const HISTORY_MAX = 50;

export function readHistory(): string[] {
  return storedTexts(STORAGE_KEY);
}

export function rememberQuery(q: string): void {
  if (q === "") return;
  const queries = [...new Set([q, ...readHistory()])].slice(0, HISTORY_MAX);
  store(STORAGE_KEY, JSON.stringify(queries));
}

export function clearHistory(): void {
  store(STORAGE_KEY, null);
}
