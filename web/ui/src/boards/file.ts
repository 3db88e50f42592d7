// A board as a JSON file: `{"name": ..., "panels": [{"title", "query", "show"}]}`.

import type { Board, Panel } from "../api";
import { FORMS } from "./panels";

export const FILE_BYTES_MAX = 4_000_000;

export function fileOf({ name, panels }: Pick<Board, "name" | "panels">): string {
  return `${JSON.stringify({ name, panels }, null, 2)}\n`;
}

/** Throws an error that names what is wrong. The name is empty if the file has none. */
export function boardOf(bytes: Uint8Array): Pick<Board, "name" | "panels"> {
  const { name, panels } = fieldsOf(parsed(decoded(bytes)));
  if (!Array.isArray(panels)) throw new Error('It has no list "panels", as an exported board has.');
  return { name: typeof name === "string" ? name : "", panels: panels.map(panelOf) };
}

function decoded(bytes: Uint8Array): string {
  try {
    // The decoder drops a byte order mark.
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
  } catch {
    throw new Error("It is no text in UTF-8 or UTF-16. Save it as UTF-8.");
  }
}

/** JSON begins with an ASCII character, so UTF-16 without a byte order mark has a zero there. */
function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xfe || first === 0) return "utf-16be";
  return (first === 0xff && second === 0xfe) || second === 0 ? "utf-16le" : "utf-8";
}

function parsed(text: string): unknown {
  if (text.trim() === "") throw new Error("It is empty.");
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new Error(`It is not valid JSON: ${(cause as Error).message}`, { cause });
  }
}

function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

function panelOf(value: unknown, index: number): Panel {
  const { title, query, show } = fieldsOf(value);
  const needs = (what: string) => new Error(`Panel ${index + 1} needs ${what}.`);
  if (typeof title !== "string") throw needs('a text as "title"');
  if (typeof query !== "string") throw needs('a text as "query"');
  const form = FORMS.find((one) => one.value === show);
  if (!form) throw needs('"chart", "table" or "number" as "show"');
  return { title, query, show: form.value };
}
