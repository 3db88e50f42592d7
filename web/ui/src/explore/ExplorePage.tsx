// Which requests, and what do they share? One query, several views of its matches.

import { useSearch } from "@tanstack/react-router";
import { lazy, Suspense, useCallback, useMemo, useState } from "react";
import { CreateAlert } from "../alerts/CreateAlert";
import { CompareView } from "../compare/CompareView";
import { DataLine } from "../components/Data";
import { Icon } from "../design/Icon";
import { Notice } from "../design/Notice";
import { Segments } from "../design/Segments";
import { Tabs } from "../design/Tabs";
import { addCondition, narrowable, recordsPart, withoutTable } from "../query/edit";
import { QueryProblem } from "../query/QueryProblem";
import { viewFor } from "../query/useAsk";
import { defaultColumns, RecordsView } from "../records/RecordsView";
import { useScope } from "../scope/ScopeProvider";
import { useStoreIsEmpty } from "../welcome/useStoreIsEmpty";
import { ColumnsMenu } from "./ColumnsMenu";
import { DownloadMenu } from "./DownloadMenu";
import "./explore.css";
import { Facets } from "./Facets";
import { JourneysView } from "./JourneysView";
import { PatternsView } from "./PatternsView";

// The list comes first; charts are a chunk of their own.
const Charts = lazy(() => import("./Charts"));
const ChartView = lazy(async () => ({ default: (await import("./ChartView")).ChartView }));
const Welcome = lazy(() => import("../welcome/Welcome"));

const VIEWS = [
  { value: "journeys", label: "Requests" },
  { value: "records", label: "Records" },
  { value: "patterns", label: "Patterns" },
  { value: "chart", label: "Chart" },
  { value: "compare", label: "Compare" },
] as const;
type View = (typeof VIEWS)[number]["value"];

const SORTS = [
  { value: "newest", label: "Newest" },
  { value: "slowest", label: "Slowest" },
] as const;

export function ExplorePage() {
  const address = useSearch({ from: "/explore" });
  const { q, query, search: scopeSearch, go } = useScope();
  const plain = recordsPart(query);
  const view: View = VIEWS.find((one) => one.value === address.view)?.value ?? viewFor(query);
  const [filters, setFilters] = useState(false);
  const storeIsEmpty = useStoreIsEmpty();

  const columns = useMemo(
    () => (address.cols ? address.cols.split(",") : defaultColumns(query.fields)),
    [address.cols, query.fields],
  );
  const filter = useCallback((added: string) => go({ q: addCondition(query, added) }), [go, query]);
  const placeKey = `${JSON.stringify(scopeSearch)} ${view} ${address.sort ?? ""} ${address.order ?? ""}`;

  if (storeIsEmpty)
    return (
      <Suspense>
        <Welcome />
      </Suspense>
    );
  if (query.error) return <QueryProblem text={q} {...query.error} />;
  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <h1 className="visually-hidden">Explore</h1>
      {query.translated !== null && (
        <Notice tone="info" className="m-2 wrap-anywhere">
          Searching for <DataLine text={query.translated} className="font-mono" />
        </Notice>
      )}
      {view !== "chart" && (
        <Suspense fallback={<div className="explore-charts" />}>
          <Charts
            query={query}
            onCompare={(of, pick) => go({ view: "compare", of, pick })}
            onShow={(condition) =>
              go({
                q: addCondition(withoutTable(query), condition),
                view: view === "compare" ? "journeys" : view,
              })
            }
          />
        </Suspense>
      )}
      <div className="explore-bar">
        <button
          type="button"
          className="button max-sm:order-1 lg:hidden"
          aria-expanded={filters}
          onClick={() => setFilters(!filters)}
        >
          <Icon name="filter" /> Filters
        </button>
        <Tabs label="View" tabs={VIEWS} value={view} onChange={(next) => go({ view: next })} />
        <div className="ml-auto flex flex-wrap items-center gap-2 py-1 max-sm:order-2">
          {view === "journeys" && (
            <Segments
              label="Sort"
              options={SORTS}
              value={address.sort === "slowest" ? "slowest" : "newest"}
              onChange={(sort) => go({ sort })}
            />
          )}
          {view === "records" && (
            <ColumnsMenu columns={columns} wrap={address.wrap === "1"} go={go} />
          )}
          <CreateAlert q={q} />
          <DownloadMenu view={view} />
        </div>
      </div>
      <div className="relative flex min-h-0 flex-1">
        <Facets open={filters} />
        {view === "journeys" && (
          <JourneysView
            q={plain}
            sort={address.sort === "slowest" ? "slowest" : "newest"}
            onSort={(sort) => go({ sort })}
            placeKey={placeKey}
          />
        )}
        {view === "records" && (
          <RecordsView
            query={query}
            order={address.order === "asc" ? "asc" : "desc"}
            columns={columns}
            wrap={address.wrap === "1"}
            placeKey={placeKey}
            onOrder={(order) => go({ order })}
            onFilter={filter}
          />
        )}
        {view === "patterns" && (
          <PatternsView
            q={plain}
            placeKey={placeKey}
            onShow={(condition) =>
              go({ q: addCondition(withoutTable(query), condition), view: "records" })
            }
          />
        )}
        {view === "chart" && (
          <Suspense>
            <ChartView placeKey={placeKey} />
          </Suspense>
        )}
        {view === "compare" && (
          <CompareView
            choice={{ q: narrowable(query), of: address.of ?? "", pick: address.pick ?? "" }}
            onChoice={(of, pick) => go({ of, pick })}
            onFilter={(condition) => go({ q: condition, view: "journeys", of: "", pick: "" })}
          />
        )}
      </div>
    </div>
  );
}
