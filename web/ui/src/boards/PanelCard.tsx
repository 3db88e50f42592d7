// The frame of a panel. Its content has a scope of its own: the panel's query within the page's.

import { useQuery } from "@tanstack/react-query";
import { Link, useNavigate } from "@tanstack/react-router";
import { useMemo, type ComponentProps } from "react";
import { combineQueries, type Panel } from "../api";
import { DataLine } from "../components/Data";
import { Boundary } from "../design/Boundary";
import { Icon } from "../design/Icon";
import { describing, type Query } from "../query/described";
import { InScope, useScope, type Scope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { ActionsMenu } from "./ActionsMenu";
import { PanelContent, Waiting } from "./PanelContent";

interface PanelCardProps {
  panel: Panel;
  placeKey: string;
  actions: ComponentProps<typeof ActionsMenu>["actions"];
}

export function PanelCard({ panel, placeKey, actions }: PanelCardProps) {
  const { q: within, search } = useScope();
  const combined = useQuery({
    queryKey: ["combined", panel.query, within],
    queryFn: async ({ signal, client }) =>
      client.fetchQuery(describing(await combineQueries(panel.query, within, signal))),
    staleTime: Infinity,
  });
  const query = combined.data;
  const scope = usePanelScope(query, panel.show === "chart");
  const title = visibleText(panel.title);
  const view = query?.result === "records" ? { view: "records" } : {};
  const every = query?.result === "table" && scope?.hasAutoStep ? { every: "auto" } : {};
  return (
    <div
      role="group"
      aria-label={title}
      className="board-panel panel"
      data-show={panel.show}
      data-result={query?.result}
    >
      <div className="flex items-center py-1 pr-1 pl-3">
        <h2 className="panel-title min-w-0 flex-1 truncate" title={visibleText(panel.query)}>
          <DataLine text={panel.title} />
        </h2>
        <Link
          to="/explore"
          search={{ ...search, q: query?.typed ?? panel.query, ...view, ...every }}
          className="icon-button"
          title="Open on Explore"
        >
          <Icon name="search" />
        </Link>
        <ActionsMenu label="Panel actions" actions={actions} />
      </div>
      <Boundary key={within}>
        {scope ? (
          <InScope value={scope}>
            <PanelContent show={panel.show} placeKey={placeKey + JSON.stringify(search)} />
          </InScope>
        ) : (
          <Waiting error={combined.error} />
        )}
      </Boundary>
    </div>
  );
}

/** A panel that asks for another query opens it on Explore. Another time is for the whole board. */
function usePanelScope(query: Query | undefined, hasAutoStep: boolean): Scope | undefined {
  const page = useScope();
  const navigate = useNavigate();
  return useMemo(() => {
    if (!query) return undefined;
    const search = { ...page.search, q: query.typed };
    const go: Scope["go"] = (change) => {
      if ("q" in change) void navigate({ to: "/explore", search: { ...search, ...change } });
      else page.go(change);
    };
    return { ...page, q: query.typed, query, hasAutoStep, search, go };
  }, [page, query, hasAutoStep, navigate]);
}
