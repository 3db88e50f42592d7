// What the browser keeps between visits. Where it refuses storage, a choice holds for the page.

export function stored(key: string): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

/** `null` removes the key. */
export function store(key: string, text: string | null): void {
  try {
    if (text === null) localStorage.removeItem(key);
    else localStorage.setItem(key, text);
  } catch {
    // Storage is switched off, or full.
  }
}

/** A list that was stored as JSON. */
export function storedTexts(key: string): string[] {
  try {
    const list: unknown = JSON.parse(stored(key) ?? "[]");
    return Array.isArray(list) ? list.filter((one) => typeof one === "string") : [];
  } catch {
    return [];
  }
}
