// What has arrived so far, and what each further kind of data adds.

import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { search } from "../api";
import { ServiceName } from "../components/Tags";
import { Icon } from "../design/Icon";
import { ALL_TIME } from "../scope/scope";
import { formatAgo } from "../time/duration";

export const CHECKLIST_KEY = ["checklist"] as const;
const POLL_MS = 3_000;

const ITEMS = [
  { title: "Traces", q: "kind:span", gain: "Spans give timelines, latencies and the map." },
  { title: "Logs", q: "kind:log", gain: "Send log files, JSON lines or OTLP." },
  {
    title: "Request IDs in logs",
    q: "kind:log (request_id:* OR trace_id:*)",
    gain: "A request ID or a trace ID puts a log into its journey.",
  },
];

export function Checklist() {
  return (
    <ul aria-label="What has arrived" className="panel mt-6 divide-y divide-line">
      {ITEMS.map((item) => (
        <Item key={item.title} {...item} />
      ))}
    </ul>
  );
}

function Item({ title, q, gain }: (typeof ITEMS)[number]) {
  const { data: latest, error } = useQuery({
    queryKey: [...CHECKLIST_KEY, q],
    queryFn: async ({ signal }) => (await search({ q, limit: 1 }, signal)).records[0] ?? null,
    refetchInterval: POLL_MS,
  });
  return (
    <li className="flex items-center gap-3 px-4 py-2.5">
      <span className={latest ? "text-ok" : "text-faint"}>
        <Icon name={latest ? "check" : "clock"} size={16} />
      </span>
      <div className="min-w-0 flex-1">
        <h2 className="font-medium">{title}</h2>
        {latest ? (
          <p className="flex flex-wrap gap-x-1.5 text-sm text-muted">
            Received. The latest is from {formatAgo(Date.now() - Date.parse(latest.timestamp))}:
            <ServiceName name={latest.service ?? ""} />
          </p>
        ) : (
          <p className="text-sm text-muted">
            {latest === null ? "None yet." : (error?.message ?? "Looking…")} {gain}
          </p>
        )}
      </div>
      {latest && (
        <Link
          to="/explore"
          search={{ q, from: ALL_TIME, view: "records" }}
          className="button"
          aria-label={`Show ${title}`}
        >
          Show
        </Link>
      )}
    </li>
  );
}
