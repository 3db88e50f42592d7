// The journey of an id: loading, failing, or shown.

import { Link, useNavigate, useParams, useSearch } from "@tanstack/react-router";
import { use, useCallback, useMemo } from "react";
import { Icon } from "../design/Icon";
import { Notice } from "../design/Notice";
import { useScope } from "../scope/ScopeProvider";
import { slotsAmong } from "../services/color";
import { ServiceColors } from "../services/ServiceColors";
import { visibleText } from "../text/visible";
import { JourneyView } from "./JourneyView";
import type { JourneyParams } from "./params";
import { useJourney, type JourneyState } from "./useJourney";

export function JourneyScreen() {
  const { id } = useParams({ from: "/journey/$id" });
  const params = useSearch({ from: "/journey/$id" });
  const navigate = useNavigate({ from: "/journey/$id" });
  const state = useJourney(id, params.inferred !== "false", params.corrected === "true");
  const change = useCallback(
    (changed: JourneyParams) =>
      void navigate({ search: (before) => ({ ...before, ...changed }), replace: true }),
    [navigate],
  );
  const address = useMemo(() => ({ id, params, change }), [id, params, change]);
  const services = state.loaded?.head.services;
  const usual = use(ServiceColors);
  const slotOf = useMemo(
    () => slotsAmong(services?.map((one) => one.name) ?? [], usual),
    [services, usual],
  );
  if (!state.loaded) return state.error ? <Failed id={id} state={state} /> : <Loading id={id} />;
  return (
    <ServiceColors value={slotOf}>
      <JourneyView key={id} loaded={state.loaded} state={state} address={address} />
    </ServiceColors>
  );
}

function Loading({ id }: { id: string }) {
  return (
    <div className="flex flex-1 items-center justify-center gap-3 text-muted" role="status">
      <span className="spin text-accent">
        <Icon name="refresh" size={16} />
      </span>
      <span>
        Loading <bdi className="font-mono">{visibleText(id)}</bdi>
      </span>
    </div>
  );
}

function Failed({ id, state }: { id: string; state: JourneyState }) {
  const { search } = useScope();
  const unknown = state.error?.status === 404 && !state.error.isPartial;
  return (
    <div className="mx-auto w-full max-w-xl px-6 py-12">
      <h1 className="text-lg font-semibold">
        {unknown ? "No records with this ID" : "The journey could not be loaded"}
      </h1>
      <p className="data mt-1 font-mono text-sm text-muted">{visibleText(id)}</p>
      {unknown ? (
        <p className="mt-3 text-muted">
          Searched all data for a trace, span or request with this ID. Its records may still be on
          their way.
        </p>
      ) : (
        <div className="mt-3">
          <Notice tone="error">
            <span className="data">{visibleText(state.error?.message ?? "")}</span>
          </Notice>
        </div>
      )}
      <div className="mt-5 flex flex-wrap gap-2">
        <button type="button" className="button button-primary" onClick={state.reload}>
          Retry
        </button>
        <Link
          to="/explore"
          search={{ q: `"${id.replaceAll('"', "")}"`, from: "all" }}
          className="button"
        >
          Search for it as text
        </Link>
        <Link to="/explore" search={search} className="button">
          Results
        </Link>
      </div>
    </div>
  );
}
