// The operations of a service, the most frequent first.

import { Link } from "@tanstack/react-router";
import { aggregate, type Scoped, type ServiceSummary, type Value } from "../api";
import { numberOf } from "../charts/numbers";
import { DataLine } from "../components/Data";
import { Failure } from "../design/Notice";
import { useOneTabStop } from "../design/useOneTabStop";
import { allOf, condition } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { valueText } from "../text/value";
import { formatLatency, formatShare } from "./format";
import { FAILURES, OF_REQUESTS } from "./requests";

const OPERATIONS_SHOWN = 20;
const LABEL = "needle.label";
/** Matches the name of a span that says only its HTTP method. */
const METHOD = /^(HTTP )?(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|CONNECT|TRACE|QUERY|HTTP)$/;

/** What is counted, and the field that names its operation. */
interface Grouping {
  title: string;
  all: string;
  failed: string;
  field: string;
}

function groupingOf({ requests_from: source, spans }: ServiceSummary): Grouping | null {
  if (source === "access_lines") return { ...OF_REQUESTS, title: "Requests", field: LABEL };
  if (source === "server_spans" || source === "entry_spans")
    return { ...OF_REQUESTS, title: "Requests", field: "name" };
  // Such a service only calls others. Other logs than access lines name no operation.
  if (spans > 0) return { title: "Spans", all: "kind:span", failed: FAILURES, field: "name" };
  return null;
}

export function Operations({ service, q }: { service: ServiceSummary; q: string }) {
  const grouping = groupingOf(service);
  return grouping && <OperationTable q={allOf(q, grouping.all)} grouping={grouping} />;
}

/** Counts by the field of the grouping. Names are faster than labels, but may be only methods. */
async function load(scoped: Scoped, { failed, field }: Grouping, signal: AbortSignal) {
  const countBy = async (by: string) => {
    const table = `${scoped.q} | count(), count(where ${failed}) as failed, p95(duration) by ${by}`;
    const q = `${table} | limit ${OPERATIONS_SHOWN + 1}`;
    const { rows } = await aggregate({ ...scoped, q }, signal);
    return { field: by, table, rows };
  };
  const found = await countBy(field);
  const areMethods = found.rows.every((row) => METHOD.test(valueText(row[0] ?? "")));
  return field !== LABEL && found.rows.length > 0 && areMethods ? countBy(LABEL) : found;
}

function OperationTable({ q, grouping }: { q: string; grouping: Grouping }) {
  const { search } = useScope();
  const body = useOneTabStop<HTMLTableSectionElement>();
  const { data, error, refetch } = useAnswer(`operations ${grouping.field}`, q, (scoped, signal) =>
    load(scoped, grouping, signal),
  );
  const { rows = [], field = "", table = "" } = data ?? {};
  return (
    <section className="panel p-3" aria-label="Operations" aria-busy={!data && !error}>
      <h2 className="panel-title mb-1">Operations</h2>
      {error && <Failure error={error} retry={() => void refetch()} />}
      <table className="plain-table">
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col">{grouping.title}</th>
            <th scope="col">Errors</th>
            <th scope="col">p95</th>
          </tr>
        </thead>
        <tbody {...body}>
          {rows.slice(0, OPERATIONS_SHOWN).map((row) => (
            <Operation key={valueText(row[0] ?? "")} q={q} field={field} row={row} />
          ))}
        </tbody>
      </table>
      {rows.length > OPERATIONS_SHOWN && (
        <Link to="/explore" search={{ ...search, q: table }} className="link panel-more">
          All operations
        </Link>
      )}
    </section>
  );
}

function Operation({ q, field, row }: { q: string; field: string; row: Value[] }) {
  const { search } = useScope();
  const name = valueText(row[0] ?? "");
  const [count, failed] = [numberOf(row[1]) ?? 0, numberOf(row[2]) ?? 0];
  return (
    <tr>
      <td>
        <Link
          to="/explore"
          search={{ ...search, q: allOf(q, name && condition(field, name)), sort: "slowest" }}
          className="row-link line-clamp-3 wrap-anywhere whitespace-normal"
        >
          <DataLine text={name || "(no name)"} />
        </Link>
      </td>
      <td>{count.toLocaleString("en")}</td>
      <td className={failed > 0 ? "text-error" : "text-muted"}>{formatShare(failed / count)}</td>
      <td>{formatLatency(numberOf(row[3]))}</td>
    </tr>
  );
}
