// Writes tables as CSV (RFC 4180).

/** A spreadsheet runs a cell that begins with one of these, unless it is a number. */
const FORMULA = /^[=+\-@\t\r]/;

export function csvText(rows: readonly (readonly string[])[]): string {
  return rows.map((row) => `${row.map(cell).join(",")}\r\n`).join("");
}

function cell(text: string): string {
  const inert = FORMULA.test(text) && Number.isNaN(Number(text)) ? `'${text}` : text;
  return /[",\r\n]/.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}
