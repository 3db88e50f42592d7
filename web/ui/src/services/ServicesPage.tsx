// Who is slow, who fails, who calls whom.

import { useSearch } from "@tanstack/react-router";
import { lazy, Suspense } from "react";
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
  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <header className="page-head">
        <h1 className="text-lg font-semibold">Services</h1>
        <Segments label="View" options={VIEWS} value={view} onChange={(to) => go({ view: to })} />
        <QueryNote />
      </header>
      {query.error ? <QueryProblem text={q} {...query.error} /> : <Services view={view} />}
    </div>
  );
}

function Services({ view }: { view: "table" | "map" }) {
  const { query } = useScope();
  const { data, error, refetch } = useServices();
  if (error && !data)
    return <QueryFailure text={recordsPart(query)} error={error} retry={() => void refetch()} />;
  if (!data) return <LoadingRows />;
  return (
    <>
      <Notes remarks={data.remarks} />
      <SilentServices names={data.silent} className="mx-4 my-2" />
      {data.ranked.length === 0 ? (
        <Nothing what="services" />
      ) : view === "map" ? (
        <Suspense fallback={<LoadingRows />}>
          <ServiceMap services={data.ranked} />
        </Suspense>
      ) : (
        <ServiceTable services={data.ranked} />
      )}
    </>
  );
}
