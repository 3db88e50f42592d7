// Who is slow, who fails, who calls whom.

import { useNavigate, useSearch } from "@tanstack/react-router";
import { lazy, Suspense, useState } from "react";
import { Empty } from "../design/Empty";
import { LoadingRows } from "../design/Loading";
import { Segments } from "../design/Segments";
import { Nothing } from "../explore/Nothing";
import { recordsPart } from "../query/edit";
import { Notes } from "../query/Notes";
import { QueryFailure, QueryProblem } from "../query/QueryProblem";
import { useScope } from "../scope/ScopeProvider";
import { QueryNote } from "./QueryNote";
import { ServiceTable } from "./ServiceTable";
import { SilentServices } from "./SilentServices";
import { useServices } from "./useServices";

const ServiceMap = lazy(() => import("./map/ServiceMap"));

const VIEWS = [
  { value: "table", label: "Table" },
  { value: "map", label: "Map" },
] as const;

export function ServicesPage() {
  const view = useSearch({ from: "/services" }).view === "map" ? "map" : "table";
  const { q, query, go } = useScope();
  const [text, setText] = useNameFilter();
  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <header className="page-head">
        <h1 className="text-lg font-semibold">Services</h1>
        <Segments label="View" options={VIEWS} value={view} onChange={(to) => go({ view: to })} />
        {view === "table" && <NameFilter text={text} onText={setText} />}
        <QueryNote />
      </header>
      {query.error ? (
        <QueryProblem text={q} {...query.error} />
      ) : (
        <Services view={view} text={view === "table" ? text : ""} onClear={() => setText("")} />
      )}
    </div>
  );
}

/** The text of the filter. The address follows it, so that the way back keeps it. */
function useNameFilter(): [string, (text: string) => void] {
  const { find = "" } = useSearch({ from: "/services" });
  const navigate = useNavigate({ from: "/services" });
  // The address changes later than a key is pressed, and the field would lose its caret.
  const [typed, setTyped] = useState<string | null>(null);
  const setText = async (text: string) => {
    setTyped(text);
    await navigate({ search: (before) => ({ ...before, find: text }), replace: true });
    setTyped((latest) => (latest === text ? null : latest));
  };
  return [typed ?? find, (text) => void setText(text)];
}

function NameFilter({ text, onText }: { text: string; onText: (text: string) => void }) {
  return (
    <input
      type="search"
      className="field w-56 max-sm:w-full"
      aria-label="Filter by name"
      placeholder="Filter by name"
      spellCheck={false}
      value={text}
      onChange={(event) => onText(event.target.value)}
    />
  );
}

interface ServicesProps {
  view: "table" | "map";
  /** Only the services are shown whose names have each of its words. */
  text: string;
  onClear: () => void;
}

function Services({ view, text, onClear }: ServicesProps) {
  const { query } = useScope();
  const { data, error, refetch } = useServices();
  if (error && !data)
    return <QueryFailure text={recordsPart(query)} error={error} retry={() => void refetch()} />;
  if (!data) return <LoadingRows />;

  const words = text.toLowerCase().split(/\s+/);
  const isWanted = (name: string) => words.every((word) => name.toLowerCase().includes(word));
  const wanted = data.ranked.filter((service) => isWanted(service.name));
  return (
    <>
      <Notes remarks={data.remarks} />
      <SilentServices names={data.silent.filter(isWanted)} className="mx-4 my-2" />
      {data.ranked.length === 0 ? (
        <Nothing what="services" />
      ) : view === "map" ? (
        <Suspense fallback={<LoadingRows />}>
          <ServiceMap services={data.ranked} />
        </Suspense>
      ) : wanted.length === 0 ? (
        <Empty title="No service with this name has records in this time">
          <button type="button" className="button" onClick={onClear}>
            Clear the filter
          </button>
        </Empty>
      ) : (
        <ServiceTable services={wanted} all={data.ranked} />
      )}
    </>
  );
}
