// The tabs of Explore, and the tools of the view that is shown.

import type { ReactNode } from "react";
import { CreateAlert } from "../alerts/CreateAlert";
import { AddToBoard } from "../boards/AddToBoard";
import { Icon } from "../design/Icon";
import { Tabs } from "../design/Tabs";
import { useNarrow } from "../design/useMedia";
import { useScope } from "../scope/ScopeProvider";
import { useCounts } from "./useCounts";

export const VIEWS = [
  { value: "journeys", label: "Requests" },
  { value: "records", label: "Records" },
  { value: "patterns", label: "Patterns" },
  { value: "chart", label: "Chart" },
  { value: "compare", label: "Compare" },
] as const;
export type View = (typeof VIEWS)[number]["value"];

interface ExploreBarProps {
  tab: View;
  showsFilters: boolean;
  onFilters: () => void;
  children: ReactNode;
}

export function ExploreBar({ tab, showsFilters, onFilters, children }: ExploreBarProps) {
  const { q, go } = useScope();
  const counts: Partial<Record<View, number | undefined>> = useCounts(tab);
  // A phone has room for the names of the tabs and one number.
  const isNarrow = useNarrow();
  const notation = isNarrow ? "compact" : "standard";
  const tabs = VIEWS.map((view) => ({
    ...view,
    count:
      isNarrow && view.value !== tab
        ? undefined
        : counts[view.value]?.toLocaleString("en", { notation }),
  }));
  return (
    <div className="explore-bar">
      <button
        type="button"
        className="button max-sm:order-1 lg:hidden"
        aria-expanded={showsFilters}
        title="Fields"
        onClick={onFilters}
      >
        <Icon name="filter" />
        <span className="max-sm:sr-only">Fields</span>
      </button>
      <Tabs label="View" tabs={tabs} value={tab} onChange={(view) => go({ view })} />
      <div className="ml-auto flex items-center gap-1 py-1 max-sm:order-2 sm:gap-2">
        {children}
        <AddToBoard view={tab} />
        <CreateAlert q={q} />
      </div>
    </div>
  );
}
