// Reads and lays out JSON text without rounding its numbers.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[[\]{},:]|[^\s[\]{},:"]+/g;
/** Deeper levels are indented no further, so that the result grows in step with the text. */
const INDENT_LEVELS_MAX = 16;

/** Lays out a JSON object or array for reading, with its values as sent; null for other text. */
export function formattedJson(text: string): string | null {
  if (!/^\s*[[{]/.test(text)) return null;
  try {
    JSON.parse(text);
    return layOut(text.match(TOKEN) ?? []);
  } catch {
    return null;
  }
}

function layOut(tokens: readonly string[]): string {
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, INDENT_LEVELS_MAX))}`;
  const pieces = tokens.map((token) => {
    if (token === "{" || token === "[") {
      depth += 1;
      return token + newLine();
    }
    if (token === "}" || token === "]") {
      depth -= 1;
      return newLine() + token;
    }
    if (token === ",") return token + newLine();
    return token === ":" ? ": " : token;
  });
  return pieces.join("");
}

/** Parses JSON text; undefined if it is none. Integers that a number would round are bigints. */
export function parseExactly(text: string): unknown {
  const exact = (_key: string, value: unknown, context?: { source?: string }) => {
    const source = context?.source ?? "";
    return /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value;
  };
  try {
    return JSON.parse(text, exact);
  } catch {
    return undefined;
  }
}
