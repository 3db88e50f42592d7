// Anything else: one SELECT over logs and spans, with their columns beside it.

import { useQuery } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { lazy, Suspense, useEffect, useRef, useState } from "react";
import { sql, sqlFile, type ApiError, type TableAnswer } from "../api";
import { CompletenessNote } from "../components/Tags";
import { Icon } from "../design/Icon";
import { LoadingRows } from "../design/Loading";
import { Notice } from "../design/Notice";
import { Notes } from "../query/Notes";
import { saveFile } from "../design/saveFile";
import { Columns } from "./Columns";
import "./sql.css";

const AnswerTable = lazy(async () => ({
  default: (await import("../explore/AnswerTable")).AnswerTable,
}));

const EXAMPLES = [
  [
    "Slowest operations",
    `SELECT service, name, count(*) AS spans, percentile_cont(duration_ns, 0.95) / 1e6 AS p95_ms
FROM spans WHERE timestamp > now() - INTERVAL '1 hour'
GROUP BY service, name ORDER BY p95_ms DESC LIMIT 50`,
  ],
  [
    "Errors by message",
    `SELECT service, body, count(*) AS errors FROM logs
WHERE level = 'error' AND timestamp > now() - INTERVAL '1 hour'
GROUP BY service, body ORDER BY errors DESC LIMIT 50`,
  ],
  [
    "Logs of slow spans",
    `SELECT l.timestamp, l.service, l.body, s.name, s.duration_ns / 1e6 AS ms
FROM logs l JOIN spans s ON l.trace_id = s.trace_id AND l.span_id = s.span_id
WHERE s.duration_ns > 500000000 ORDER BY l.timestamp DESC LIMIT 100`,
  ],
] as const;

export function SqlPage() {
  const { sql: statement = "" } = useSearch({ from: "/sql" });
  const navigate = useNavigate({ from: "/sql" });
  const [draft, setDraft] = useState(statement || EXAMPLES[0][1]);
  const [runs, setRuns] = useState(0);
  const box = useRef<HTMLTextAreaElement>(null);
  useEffect(() => {
    if (statement) setDraft(statement);
  }, [statement]);
  const query = useQuery<TableAnswer & { tookMs: number }, ApiError>({
    queryKey: ["sql", statement, runs],
    queryFn: async ({ signal }) => {
      const began = performance.now();
      const answer = await sql(statement, signal);
      return { ...answer, tookMs: performance.now() - began };
    },
    enabled: statement !== "",
    retry: false,
  });
  const run = (text: string) => {
    setDraft(text);
    void navigate({ search: (before) => ({ ...before, sql: text }) });
    setRuns((n) => n + 1);
  };
  const insert = (text: string) => {
    const element = box.current;
    if (!element) return;
    element.focus();
    document.execCommand("insertText", false, text);
  };
  return (
    <div className="flex min-h-0 flex-1">
      <Columns onInsert={insert} />
      <div className="flex min-w-0 flex-1 flex-col">
        <form
          className="border-b border-line p-3"
          onSubmit={(event) => {
            event.preventDefault();
            run(draft);
          }}
        >
          <h1 className="visually-hidden">SQL</h1>
          <textarea
            ref={box}
            className="sql-box"
            aria-label="SQL statement"
            aria-describedby="sql-keys"
            rows={Math.min(14, Math.max(4, draft.split("\n").length))}
            spellCheck={false}
            value={draft}
            onChange={(event) => setDraft(event.target.value)}
            onKeyDown={(event) => {
              if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
              event.preventDefault();
              run(draft);
            }}
          />
          <div className="mt-2 flex flex-wrap items-center gap-2">
            <button type="submit" className="button button-primary" disabled={draft.trim() === ""}>
              Run
            </button>
            <span id="sql-keys" className="text-xs text-faint">
              Ctrl+Enter
            </span>
            {EXAMPLES.map(([name, text]) => (
              <button key={name} type="button" className="button" onClick={() => run(text)}>
                {name}
              </button>
            ))}
            <span className="ml-auto flex items-center gap-2 text-sm text-muted">
              {query.data && (
                <span className="tabular-nums">
                  {Math.max(1, Math.round(query.data.tookMs))} ms
                </span>
              )}
              {query.data && query.data.completeness.state !== "complete" && (
                <CompletenessNote completeness={query.data.completeness} />
              )}
              {query.data && <Files statement={statement} />}
            </span>
          </div>
        </form>
        {query.error && (
          <div className="p-4">
            <Notice tone="error">
              <pre className="data overflow-x-auto font-mono text-sm whitespace-pre-wrap">
                {query.error.message}
              </pre>
            </Notice>
          </div>
        )}
        {query.isFetching && !query.data && <LoadingRows />}
        {query.data && !query.error && (
          <Suspense fallback={<LoadingRows />}>
            <Notes notes={query.data.notes} />
            <AnswerTable answer={query.data} placeKey={`sql ${statement}`} />
          </Suspense>
        )}
      </div>
    </div>
  );
}

function Files({ statement }: { statement: string }) {
  const [problem, setProblem] = useState("");
  const save = (accept: "text/csv" | "application/vnd.apache.parquet", name: string) => {
    setProblem("");
    sqlFile(statement, accept).then(
      (file) => saveFile(file, name),
      (cause: unknown) => setProblem(cause instanceof Error ? cause.message : String(cause)),
    );
  };
  return (
    <>
      {problem && (
        <span role="alert" className="text-error">
          {problem}
        </span>
      )}
      <button type="button" className="button" onClick={() => save("text/csv", "needle.csv")}>
        <Icon name="download" /> CSV
      </button>
      <button
        type="button"
        className="button"
        onClick={() => save("application/vnd.apache.parquet", "needle.parquet")}
      >
        <Icon name="download" /> Parquet
      </button>
    </>
  );
}
