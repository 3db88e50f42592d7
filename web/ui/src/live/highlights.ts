// Words that the reader wants to see, each in its own colour.

import { useState } from "react";
import { COLOR_COUNT } from "../services/color";

const STORAGE_KEY = "needle.highlights";

function stored(): string[] {
  try {
    return JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "[]") as string[];
  } catch {
    return [];
  }
}

export function useHighlights() {
  const [words, setWords] = useState(stored);
  const change = (next: string[]) => {
    setWords(next);
    try {
      sessionStorage.setItem(STORAGE_KEY, JSON.stringify(next));
    } catch {
      // Without storage they hold for this page.
    }
  };
  return {
    words,
    add: (word: string) =>
      word.trim() !== "" && !words.includes(word.trim()) && change([...words, word.trim()]),
    remove: (word: string) => change(words.filter((one) => one !== word)),
  };
}

export const highlightColor = (index: number) => `var(--svc-${(index * 5 + 6) % COLOR_COUNT})`;

/** The colour of the first word that a text contains. */
export function colorOf(text: string, words: readonly string[]): string | undefined {
  const lower = text.normalize().toLowerCase();
  const index = words.findIndex((word) => lower.includes(word.normalize().toLowerCase()));
  return index < 0 ? undefined : highlightColor(index);
}
