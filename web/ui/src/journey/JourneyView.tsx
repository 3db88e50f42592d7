// A loaded journey, and everything the reader can do with it.

import { useNavigate } from "@tanstack/react-router";
import {
  useCallback,
  useContext,
  useEffect,
  useLayoutEffect,
  useMemo,
  useRef,
  useState,
} from "react";
import { Notice } from "../design/Notice";
import { useScope } from "../scope/ScopeProvider";
import { ServiceColors } from "../services/ServiceColors";
import { onThemeChange } from "../theme/theme";
import { CompareJourney } from "./CompareJourney";
import { Detail } from "./Detail";
import { errorRows, findRows, rowOfSpan, stepThrough } from "./find";
import { FirstError } from "./FirstError";
import { Header } from "./Header";
import "./journey.css";
import { NodeSource, type LoadedJourney } from "./load";
import { LogView } from "./LogView";
import { buildMarks } from "./marks";
import { Mentions } from "./Mentions";
import type { JourneyModel } from "./model";
import { Overview } from "./Overview";
import { untilPause } from "./ownTime";
import type { JourneyParams } from "./params";
import { keyOfRow, rowOfKey } from "./rowKey";
import { nodeOfRow, type LogMode } from "./rows";
import { Stage } from "./stage";
import { TimeByService } from "./TimeByService";
import { Toolbar, type JourneyViewName } from "./Toolbar";
import { useFold } from "./useFold";
import type { JourneyState } from "./useJourney";
import { useJourneyKeys } from "./useJourneyKeys";
import { formatZoom, useZoomInAddress } from "./useZoomInAddress";
import { Waterfall } from "./Waterfall";

interface JourneyAddress {
  id: string;
  params: JourneyParams;
  /** Changes the address without a new entry in the history. */
  change: (change: JourneyParams) => void;
}

interface JourneyViewProps {
  loaded: LoadedJourney;
  state: JourneyState;
  address: JourneyAddress;
}

/** Fewer rows fit on a screen: a picture of them all says nothing new. */
const OVERVIEW_ROWS_MIN = 60;

export function JourneyView({ loaded, state, address }: JourneyViewProps) {
  const { head, model } = loaded;
  const { params, change } = address;
  const { zone, search } = useScope();
  const navigate = useNavigate();
  const stage = useStage(model);
  useZoomInAddress(stage, params.zoom ?? "", ownZoom(loaded), change);
  const source = useNodeSource(address, loaded);
  const logMode: LogMode = params.logs === "errors" || params.logs === "none" ? params.logs : "all";
  const keepFold = useCallback((fold: string) => change({ fold }), [change]);
  const fold = useFold(model, logMode, params.fold ?? "", keepFold);
  const text = params.find ?? "";
  const [focus, setFocus] = useState<string | null>(null);
  const selected = useMemo(
    () => (params.sel ? rowOfKey(model, params.sel) : null),
    [model, params.sel],
  );
  const found = useMemo(() => findRows(model, text), [model, text]);
  const foundSet = useMemo(() => new Set(found), [found]);
  const errors = useMemo(() => errorRows(model), [model]);
  const marks = useMemo(() => buildMarks(head, model), [head, model]);
  // Text logs without a span have no timeline worth half a page.
  const hasSpans = head.services.some((service) => service.spans > 0);
  const view: JourneyViewName =
    params.view === "log" || params.view === "compare" || params.view === "timeline"
      ? params.view
      : hasSpans
        ? "timeline"
        : "log";

  const select = useCallback(
    (row: number) => change({ sel: keyOfRow(model, row) }),
    [change, model],
  );
  const show = (row: number) => {
    if (row < 0 && logMode !== "all") change({ logs: "", sel: keyOfRow(model, row) });
    else select(row);
    fold.reveal(row);
    showTime(stage, model, row);
  };
  const jump = (rows: readonly number[], step: 1 | -1) => {
    const row = stepThrough(model, rows, selected, step);
    if (row !== null) show(row);
  };
  const showFirstError = () => {
    const row = rowOfSpan(model, head.first_error?.span_id) ?? errors[0];
    if (view !== "timeline") change({ view: "timeline" });
    if (row !== undefined) show(row);
  };
  const filter = (added: string) =>
    void navigate({ to: "/explore", search: { ...search, q: added, view: "records" } });
  useJourneyKeys({
    model,
    stage,
    selected,
    select,
    rows: fold.rows,
    step: fold.step,
    jump,
    found,
    errors,
    gaps: marks.gapRows,
    close: () => (params.sel ? change({ sel: "" }) : void navigate({ to: "/explore", search })),
  });

  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <Header
        head={head}
        model={model}
        loading={state.loading}
        finished={loaded.finished}
        reload={state.reload}
      />
      {state.error && (
        <div className="px-4 pb-2">
          <Notice tone="error">
            Loading stopped: {state.error.message} What was loaded is shown.
          </Notice>
        </div>
      )}
      {head.first_error && <FirstError error={head.first_error} onShow={showFirstError} />}
      <Mentions head={head} model={model} onFilter={filter} />
      <TimeByService
        head={head}
        corrected={params.corrected === "true"}
        focus={focus}
        onFocus={setFocus}
      />
      <Toolbar
        view={view}
        onView={(next) => change({ view: next })}
        text={text}
        onText={(find) => change({ find })}
        matchAt={selected === null ? 0 : found.indexOf(selected) + 1}
        matchCount={found.length}
        errorCount={errors.length}
        onStep={(step) => jump(found, step)}
        onError={() => jump(errors, 1)}
        gapCount={marks.gapCount}
        onGap={() => jump(marks.gapRows, 1)}
        outlined={model.nodes === null}
        logMode={logMode}
        onLogMode={(mode) => change({ logs: mode === "all" ? "" : mode })}
        inferred={params.inferred !== "false"}
        onInferred={(on) => change({ inferred: on ? "" : "false" })}
        corrected={params.corrected === "true"}
        onCorrected={(on) => change({ corrected: on ? "true" : "" })}
      />
      {view === "log" && (
        <LogView
          head={head}
          model={model}
          onFilter={filter}
          onTimeline={() => change({ view: "timeline" })}
        />
      )}
      {view === "compare" && (
        <CompareJourney
          id={head.id}
          other={params.with ?? ""}
          onOther={(id) => change({ with: id })}
        />
      )}
      {view === "timeline" && (
        <div className="flex min-h-0 flex-1 flex-col sm:flex-row">
          <div className="flex min-h-0 min-w-0 flex-1 flex-col bg-surface">
            {fold.rows.length > OVERVIEW_ROWS_MIN && <Overview model={model} stage={stage} />}
            {loaded.finished && model.count === 0 && (
              <p className="p-6 text-muted">
                No spans with this ID.
                {params.inferred === "false" &&
                  " Inferred services are hidden: show them in Options."}
              </p>
            )}
            <Waterfall
              model={model}
              rows={fold.rows}
              depths={fold.depths}
              collapsed={fold.collapsed}
              groups={fold.alike.groups}
              openGroups={fold.openGroups}
              logMode={logMode}
              stage={stage}
              selected={selected}
              found={foundSet}
              focusService={focus}
              gaps={marks.gaps}
              onSelect={select}
              onToggle={fold.toggle}
            />
          </div>
          {selected !== null && (
            <Detail
              reload={state.reload}
              model={model}
              marks={marks}
              source={source}
              row={nodeOrLog(model, selected)}
              zone={zone}
              onClose={() => change({ sel: "" })}
              onSelect={(row) => {
                fold.reveal(row);
                select(row);
              }}
              onFilter={filter}
            />
          )}
        </div>
      )}
    </div>
  );
}

/** The zoom on the time before the first pause; empty if that is the whole. */
function ownZoom({ head, model }: LoadedJourney): string {
  const until = untilPause(head, model.origin);
  return until !== null && until < model.until ? formatZoom(model.from, until) : "";
}

/** Details are those of a record: of a group, those of its first member. */
function nodeOrLog(model: JourneyModel, row: number): number {
  return row < 0 ? row : nodeOfRow(model, row);
}

/** Where the records of a large journey come from; after a reload they are read again. */
function useNodeSource({ id, params }: JourneyAddress, { head, model }: LoadedJourney): NodeSource {
  const inferred = params.inferred !== "false";
  const corrected = params.corrected === "true";
  return useMemo(
    () => new NodeSource({ id, inferred, corrected }, head.snapshot),
    // oxlint-disable-next-line react/exhaustive-deps
    [id, inferred, corrected, model],
  );
}

/** One stage per journey; it follows the data, the colours of services and the theme. */
function useStage(model: JourneyModel): Stage {
  const stage = useRef<Stage | null>(null);
  stage.current ??= new Stage();
  const current = stage.current;
  const slotOf = useContext(ServiceColors);
  current.slotOf = slotOf;
  // The list of services can arrive after the bars are painted.
  useEffect(() => current.recolor(), [current, slotOf]);
  useLayoutEffect(() => current.view.setBounds(model.from, model.until), [current, model]);
  useEffect(() => onThemeChange(() => current.recolor()), [current]);
  return current;
}

/** Moves the view when the row's bar lies outside of it. */
function showTime(stage: Stage, model: JourneyModel, row: number): void {
  const begin = row >= 0 ? (model.start[nodeOfRow(model, row)] ?? 0) : (model.logTime[~row] ?? 0);
  const { view } = stage;
  if (begin >= view.from && begin <= view.until) return;
  const width = view.until - view.from;
  view.set(begin - width * 0.3, begin + width * 0.7);
}
