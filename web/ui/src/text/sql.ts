// Lays out an SQL statement for reading.

/** Matches quoted text and comments, or else the space before a clause in the first group. */
const QUOTED_OR_BREAK =
  /'[^']*'?|"[^"]*"?|`[^`]*`?|--.*|(?<!\b(?:DELETE|DISTINCT|LEFT|RIGHT|FULL|INNER|OUTER|CROSS))( )(?=(?:FROM|WHERE|(?:(?:LEFT|RIGHT|FULL|INNER|CROSS) )?(?:OUTER )?JOIN|GROUP BY|ORDER BY|HAVING|LIMIT|VALUES|SET|RETURNING|UNION) )/gi;

/** Begins a line at each clause. A statement with its own line breaks stays as it is. */
export function formattedSql(statement: string): string {
  if (statement.includes("\n")) return statement;
  return statement.replace(QUOTED_OR_BREAK, (text, space?: string) => (space ? "\n" : text));
}
