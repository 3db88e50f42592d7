// The set-up page: where needle listens, what to send, and what has arrived. An empty store opens
// with it.

import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { absolute, IS_OF_FILES } from "../api/base";
import { sendLog, status, type ServerStatus } from "../api";
import { CopyButton } from "../design/Copy";
import { Icon } from "../design/Icon";
import { Notice } from "../design/Notice";
import { Segments } from "../design/Segments";
import { DiscardedMetrics } from "../status/DiscardedMetrics";
import { visibleText } from "../text/visible";
import { Checklist, CHECKLIST_KEY } from "./Checklist";
import { snippets } from "./snippets";
import { STORE_KEY, useStoreIsEmpty } from "./useStoreIsEmpty";

const POLL_MS = 2_000;

export default function Welcome() {
  return IS_OF_FILES ? <FilesWithoutRecords /> : <Setup />;
}

/** The server of files has no senders to set up. */
function FilesWithoutRecords() {
  const isEmpty = useStoreIsEmpty();
  return (
    <p role="status" className="p-10 text-center text-muted">
      {isEmpty
        ? "The files have no records yet. This page shows the first one when it is written."
        : "This page shows only the files of needle open. To send records, start needle serve."}
    </p>
  );
}

function Setup() {
  const query = useQuery({
    queryKey: ["status"],
    queryFn: ({ signal }) => status(signal),
    refetchInterval: POLL_MS,
  });
  const isEmpty = useStoreIsEmpty();
  const port = (name: string) =>
    query.data?.listeners
      .find((one) => one.name === name)
      ?.address.split(":")
      .at(-1);
  return (
    <div className="min-h-0 flex-1 overflow-y-auto">
      <div className="mx-auto max-w-3xl px-4 py-10 sm:px-6">
        <h1 className="text-xl font-semibold tracking-tight">
          {isEmpty ? "Send the first record" : "Send data"}
        </h1>
        <p className="mt-1 max-w-xl text-muted">
          Traces, logs, or only log lines with a request ID: needle shows each request as one
          journey through all services.
        </p>
        <Ports grpc={port("otlp-grpc")} http={port("otlp-http")} />
        <Snippets grpcPort={port("otlp-grpc") ?? "4317"} />
        <Refused status={query.data} />
        <DiscardedMetrics status={query.data} className="mt-6" />
        <Waiting isEmpty={isEmpty} failed={query.isError} />
        <Checklist />
      </div>
    </div>
  );
}

function Ports({ grpc, http }: { grpc: string | undefined; http: string | undefined }) {
  const here = location.port || (location.protocol === "https:" ? "443" : "80");
  const ports = [
    ["OTLP over gRPC", grpc],
    ["OTLP over HTTP", http],
    ["Log lines, this page, the API", here],
  ];
  return (
    <dl className="mt-6 grid gap-px overflow-hidden rounded-lg border border-line bg-line sm:grid-cols-3">
      {ports.map(([name, port]) => (
        <div key={name} className="bg-surface px-4 py-3">
          <dt className="text-sm text-muted">{name}</dt>
          <dd className="font-mono text-lg">{port === undefined ? "…" : `:${port}`}</dd>
        </div>
      ))}
    </dl>
  );
}

function Snippets({ grpcPort }: { grpcPort: string }) {
  const all = snippets(location.hostname, absolute(""), grpcPort);
  const [chosen, setChosen] = useState(all[0]?.name ?? "");
  const snippet = all.find((one) => one.name === chosen) ?? all[0];
  if (!snippet) return null;
  return (
    <section className="panel mt-6 overflow-hidden" aria-label="How to send">
      <div className="overflow-x-auto border-b border-line p-1.5">
        <Segments
          label="Ways to send"
          options={all.map(({ name }) => ({ value: name, label: name }))}
          value={snippet.name}
          onChange={setChosen}
        />
      </div>
      <div className="flex items-start gap-2 px-4 pt-3">
        <p className="flex-1 text-sm text-muted">{snippet.about}</p>
        <CopyButton text={snippet.text} label="Copy snippet" />
      </div>
      {/* Long lines scroll, by keyboard too. */}
      {/* oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex */}
      <pre tabIndex={0} className="overflow-x-auto px-4 pt-2 pb-4 font-mono text-sm leading-5">
        {snippet.text}
      </pre>
    </section>
  );
}

/** A client on a wrong port is otherwise silence. */
function Refused({ status: answer }: { status: ServerStatus | undefined }) {
  if (!answer || answer.refused.length === 0) return null;
  return (
    <Notice tone="warn" className="mt-6">
      {answer.refused.slice(0, 5).map((one) => (
        <p key={`${one.peer}${one.reason}`}>
          <span className="font-mono">{one.peer}</span> {visibleText(one.reason)}
        </p>
      ))}
    </Notice>
  );
}

function Waiting({ isEmpty, failed }: { isEmpty: boolean; failed: boolean }) {
  const navigate = useNavigate();
  const client = useQueryClient();
  const [problem, setProblem] = useState("");
  const send = async () => {
    setProblem("");
    try {
      await sendLog({
        service: "hello",
        level: "info",
        message: "first light",
        request_id: "req-000001",
      });
      // Other pages show this one only while the store is empty.
      await navigate({ to: "/setup", search: {} });
      for (const queryKey of [STORE_KEY, CHECKLIST_KEY])
        void client.invalidateQueries({ queryKey });
    } catch (cause) {
      setProblem(cause instanceof Error ? cause.message : String(cause));
    }
  };
  return (
    <div className="mt-6 flex flex-wrap items-center gap-3">
      {(isEmpty || failed) && (
        <span className="inline-flex items-center gap-2 text-muted" role="status">
          <span className={failed ? "text-error" : "spin text-accent"}>
            <Icon name={failed ? "broken" : "refresh"} />
          </span>
          {failed ? "Can't reach needle. Retrying." : "Waiting for the first record."}
        </span>
      )}
      <button type="button" className="button" onClick={() => void send()}>
        Send a test record
      </button>
      {problem && (
        <span role="alert" className="text-error">
          {problem}
        </span>
      )}
      <span className="text-sm text-faint">
        No application at hand? <code className="font-mono">needle demo</code> runs a small shop.
      </span>
    </div>
  );
}
