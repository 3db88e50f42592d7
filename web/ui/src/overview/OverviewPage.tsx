// "I was paged": what changed in this time, without a question typed.

import { lazy, Suspense } from "react";
import { Nothing } from "../explore/Nothing";
import { QueryProblem } from "../query/QueryProblem";
import { useScope } from "../scope/ScopeProvider";
import { useServices } from "../services/useServices";
import { useStoreIsEmpty } from "../welcome/useStoreIsEmpty";
import { Causes } from "./Causes";
import { NewMessages } from "./NewMessages";
import "./overview.css";
import { RecentFailures } from "./RecentFailures";
import { ServicesByChange } from "./ServicesByChange";

const Welcome = lazy(() => import("../welcome/Welcome"));

export function OverviewPage() {
  const { q, query } = useScope();
  const isEmpty = useStoreIsEmpty();
  if (isEmpty)
    return (
      <Suspense>
        <Welcome />
      </Suspense>
    );
  if (query.error) return <QueryProblem text={q} {...query.error} />;
  return (
    <div className="min-h-0 flex-1 space-y-5 overflow-y-auto p-4">
      <Causes />
      <Panels />
    </div>
  );
}

function Panels() {
  if (useServices().data?.ranked.length === 0) return <Nothing what="records" />;
  return (
    <div className="grid grid-cols-1 items-start gap-4 lg:grid-cols-[minmax(0,3fr)_minmax(0,2fr)]">
      <ServicesByChange />
      <div className="space-y-4">
        <RecentFailures />
        <NewMessages />
      </div>
    </div>
  );
}
