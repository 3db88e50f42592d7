// The sources of log lines, and the format of one of them beside its latest records.

import { useQuery } from "@tanstack/react-query";
import { Link, useSearch } from "@tanstack/react-router";
import { lineFormats, type ApiError, type FormatsAnswer, type SourceFormat } from "../api";
import { Empty } from "../design/Empty";
import { LoadingRows } from "../design/Loading";
import { Failure } from "../design/Notice";
import { visibleText } from "../text/visible";
import { FORMATS_KEY, FormatEditor } from "./FormatEditor";

export function FormatsPage() {
  const { service, file } = useSearch({ from: "/formats" });
  const { data, error, refetch } = useQuery<FormatsAnswer, ApiError>({
    queryKey: FORMATS_KEY,
    queryFn: ({ signal }) => lineFormats(signal),
  });
  const chosen = data?.sources.find(
    (one) => one.service === service && one.file === (file ?? null),
  );
  return (
    <div className="min-h-0 flex-1 overflow-y-auto">
      <div className="mx-auto max-w-7xl space-y-4 p-4">
        <h1 className="text-xl font-semibold tracking-tight">How log lines are read</h1>
        {error && <Failure error={error} retry={() => void refetch()} />}
        {!data && !error && <LoadingRows />}
        {chosen && <FormatEditor key={chosen.query} source={chosen} />}
        {data && !chosen && <Sources sources={data.sources} />}
      </div>
    </div>
  );
}

function Sources({ sources }: { sources: readonly SourceFormat[] }) {
  if (sources.length === 0) {
    return (
      <Empty title="No log lines yet">
        <p>
          needle learns a format for each source of text or JSON lines. Records of OTLP need none.{" "}
          <Link to="/setup" className="link">
            Send data
          </Link>
        </p>
      </Empty>
    );
  }
  return (
    <div className="panel p-3">
      <table className="plain-table table-fixed" aria-label="Sources">
        <thead>
          <tr>
            <th scope="col">Source</th>
            <th scope="col" className="w-24 text-right! max-sm:hidden">
              Records
            </th>
            <th scope="col" className="w-16 text-right!">
              Fit
            </th>
            <th scope="col" className="w-1/2! text-left!">
              To check
            </th>
          </tr>
        </thead>
        <tbody>
          {sources.map((source) => (
            <SourceRow key={source.query} source={source} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function SourceRow({ source }: { source: SourceFormat }) {
  const { service, file, records, fitting, guesses, lacks } = source;
  return (
    <tr>
      <td className="whitespace-normal! wrap-anywhere">
        <Link to="/formats" search={{ service, ...(file && { file }) }} className="link data">
          {visibleText(service)}
        </Link>{" "}
        {file && <span className="data text-muted">{visibleText(file)}</span>}
      </td>
      <td className="text-right tabular-nums max-sm:hidden">{records.toLocaleString("en")}</td>
      <td className="text-right tabular-nums">
        {records > 0 && `${Math.floor((100 * fitting) / records)} %`}
      </td>
      <td className="data text-left! whitespace-normal! text-muted wrap-anywhere">
        {[...lacks, ...guesses].map((text) => (
          <div key={text}>{visibleText(text)}</div>
        ))}
      </td>
    </tr>
  );
}
