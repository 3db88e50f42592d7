// The latest records of the scope, for a store that has too few of them to find causes.

import { Link } from "@tanstack/react-router";
import { search, type Scoped } from "../api";
import { ServiceName } from "../components/Tags";
import { Failure } from "../design/Notice";
import { recordsPart } from "../query/edit";
import { Message, RecordLevel } from "../records/RecordMessage";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { TimeCell } from "../time/TimeCell";

const RECORDS_SHOWN = 5;

function load(scoped: Scoped, signal: AbortSignal) {
  return search({ ...scoped, q: scoped.q || "*", limit: RECORDS_SHOWN }, signal);
}

export function LatestRecords() {
  const scope = useScope();
  const { query, zone } = scope;
  const { data, error, isPending, refetch } = useAnswer("latest-records", recordsPart(query), load);
  return (
    <section className="panel p-3" aria-label="Latest records" aria-busy={isPending}>
      {error && <Failure error={error} retry={() => void refetch()} />}
      <ul className="plain-list">
        {data?.records.map((record) => (
          <li key={record.record_id}>
            <Link
              to="/record/$id"
              params={{ id: record.record_id }}
              search={{ at: record.timestamp }}
              className="row-link block truncate leading-6"
            >
              <Message record={record} words={query.words} />
            </Link>
            <p className="flex items-center gap-3 text-xs whitespace-nowrap text-muted">
              <TimeCell time={record.timestamp} zone={zone} />
              <ServiceName name={record.service} />
              <RecordLevel record={record} />
            </p>
          </li>
        ))}
      </ul>
      <Link to="/explore" search={{ ...scope.search, view: "records" }} className="link panel-more">
        All records
      </Link>
    </section>
  );
}
