// Who calls whom: around the service that does the most harm, as a map and as a list.

import { Link, useNavigate, useSearch } from "@tanstack/react-router";
import { useMemo, useState } from "react";
import type { GraphAnswer, GraphNode, ServiceSummary } from "../../api";
import { Empty } from "../../design/Empty";
import { LoadingRows } from "../../design/Loading";
import { Segments } from "../../design/Segments";
import { useNarrow } from "../../design/useMedia";
import { narrowable } from "../../query/edit";
import { QueryFailure } from "../../query/QueryProblem";
import { WholeRequests } from "../../query/WholeRequests";
import { useScope } from "../../scope/ScopeProvider";
import { visibleText } from "../../text/visible";
import { CallSample } from "../CallNumbers";
import { useGraph } from "../useGraph";
import { CallList } from "./CallList";
import {
  byImportance,
  canShowWhole,
  excerptAround,
  isSmall,
  slowEdges,
  wholeOf,
  type Excerpt,
} from "./excerpt";
import "./map.css";
import { Picture } from "./Picture";

const STEPS = [
  { value: "1", label: "1 step" },
  { value: "2", label: "2 steps" },
  { value: "3", label: "3 steps" },
  { value: "all", label: "All" },
];

/** With the box of the folded ones, a column fits on the screen of a laptop. */
const PER_COLUMN = 6;
const MORE_PER_COLUMN = 12;

export default function ServiceMap({ services }: { services: ServiceSummary[] }) {
  const q = narrowable(useScope().query);
  const { data: graph, error, refetch } = useGraph(q);
  if (error && !graph) return <QueryFailure text={q} error={error} retry={() => void refetch()} />;
  if (!graph) return <LoadingRows />;
  if (graph.edges.length === 0) return <NoCalls />;
  return <Calls graph={graph} services={services} />;
}

function NoCalls() {
  const { search } = useScope();
  return (
    <Empty title="No calls between these services">
      <p>The map needs spans with parents, or logs of several services with one request ID.</p>
      <p className="flex flex-wrap gap-2">
        <WholeRequests />
        <Link to="/services" search={search} className="button">
          Show the table
        </Link>
        <Link to="/setup" search={{}} className="button">
          Send traces
        </Link>
      </p>
    </Empty>
  );
}

function Calls({ graph, services }: { graph: GraphAnswer; services: ServiceSummary[] }) {
  const address = useSearch({ from: "/services" });
  const { search, go } = useScope();
  const navigate = useNavigate();
  const isNarrow = useNarrow();
  const [perColumn, setPerColumn] = useState(PER_COLUMN);
  const order = useMemo(() => byImportance(graph, services), [graph, services]);
  const chosen = order.find((service) => service === address.focus);
  const focus = chosen ?? order[0] ?? "";
  const options = STEPS.filter(({ value }) => value !== "all" || canShowWhole(graph));
  const steps =
    options.find(({ value }) => value === address.steps)?.value ??
    (chosen === undefined && isSmall(graph) ? "all" : "2");
  const excerpt = useMemo(
    () =>
      steps === "all"
        ? wholeOf(graph)
        : excerptAround(graph, { focus, steps: Number(steps), perColumn, order }),
    [graph, focus, steps, perColumn, order],
  );
  const slow = useMemo(() => slowEdges(graph.edges), [graph]);
  const onFocus = (name: string) => {
    setPerColumn(PER_COLUMN);
    go({ focus: name, ...(steps === "all" && { steps: "" }) });
  };
  const onChoose = ({ service: name, target_kind: kind }: GraphNode) =>
    kind ? void navigate({ to: "/targets", search: { ...search, name } }) : onFocus(name);
  const onMore = () => setPerColumn(perColumn + MORE_PER_COLUMN);
  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <div className="flex flex-wrap items-center gap-x-3 gap-y-2 px-4 py-2 text-sm text-muted">
        <FocusChoice order={order} focus={focus} onFocus={onFocus} />
        <Segments
          label="Distance"
          options={options}
          value={steps}
          onChange={(next) => go({ steps: next })}
        />
        <LeftOut graph={graph} excerpt={excerpt} onMore={onMore} />
        <CallSample graph={graph} className="ml-auto" />
      </div>
      <div className="flex min-h-0 flex-1 border-t border-line">
        {!isNarrow && (
          <Picture
            key={`${address.focus} ${steps} ${excerpt.nodes.length}`}
            {...{ excerpt, services, focus, slow, onChoose, onMore }}
          />
        )}
        <CallList graph={graph} excerpt={excerpt} slow={slow} />
      </div>
    </div>
  );
}

interface FocusChoiceProps {
  order: readonly string[];
  focus: string;
  onFocus: (service: string) => void;
}

function FocusChoice({ order, focus, onFocus }: FocusChoiceProps) {
  return (
    <label className="flex min-w-0 items-center gap-2">
      Around
      <select
        className="field max-w-md min-w-0 truncate"
        value={focus}
        onChange={(event) => onFocus(event.target.value)}
      >
        {order.toSorted().map((service) => (
          <option key={service} value={service}>
            {visibleText(service)}
          </option>
        ))}
      </select>
    </label>
  );
}

function LeftOut(props: { graph: GraphAnswer; excerpt: Excerpt; onMore: () => void }) {
  const { graph, excerpt, onMore } = props;
  if (excerpt.nodes.length === graph.nodes.length) return null;
  return (
    <p>
      Showing {excerpt.nodes.length} of {graph.nodes.length} services.{" "}
      {excerpt.columns?.some((column) => column.folded.count > 0) && (
        <button type="button" className="link" onClick={onMore}>
          Show more
        </button>
      )}
    </p>
  );
}
