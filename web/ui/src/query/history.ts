// The queries that were run in this browser, most recent first.

const STORAGE_KEY = "needle.history";
export const HISTORY_MAX = 50;

export function readHistory(): string[] {
  try {
    const stored: unknown = JSON.parse(localStorage.getItem(STORAGE_KEY) ?? "[]");
    return Array.isArray(stored) ? stored.filter((one) => typeof one === "string") : [];
  } catch {
    return [];
  }
}

export function rememberQuery(q: string): void {
  if (q === "") return;
  const queries = [...new Set([q, ...readHistory()])].slice(0, HISTORY_MAX);
  try {
    localStorage.setItem(STORAGE_KEY, JSON.stringify(queries));
  } catch {
    // The query runs without a history.
  }
}

export function clearHistory(): void {
  try {
    localStorage.removeItem(STORAGE_KEY);
  } catch {
    // A browser without storage has no history.
  }
}
