// Lets an admin state who calls the service of a row, or who never does.

import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import {
  removeStatedCall,
  stateCall,
  statedCalls,
  type StatedCall,
  type StatedCallsAnswer,
} from "../api";
import { useSession } from "../session/useSession";
import { visibleText } from "../text/visible";

const STATED_CALLS_KEY = ["stated-calls"];

interface StateCallerProps {
  service: string;
  /** The services of the journey, and that of the row's parent. */
  services: readonly string[];
  parent: string | undefined;
  onChange: () => void;
}

export function StateCaller({ service, services, parent, onChange }: StateCallerProps) {
  const isAdmin = useSession().data?.scope !== "read";
  const [isOpen, setOpen] = useState(false);
  const callers = services.filter((name) => name !== service && name !== "").toSorted();
  if (!isAdmin || callers.length === 0) return null;
  return (
    <details className="mt-1" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary className="link w-fit cursor-pointer">Wrong caller?</summary>
      {isOpen && <Statements to={service} callers={callers} parent={parent} onChange={onChange} />}
    </details>
  );
}

interface StatementsProps {
  to: string;
  callers: readonly string[];
  parent: string | undefined;
  onChange: () => void;
}

function Statements({ to, callers, parent, onChange }: StatementsProps) {
  const [from, setFrom] = useState(callers.find((name) => name === parent) ?? callers[0] ?? "");
  const client = useQueryClient();
  const stated = useQuery({
    queryKey: STATED_CALLS_KEY,
    queryFn: ({ signal }) => statedCalls(signal),
  });
  const change = useMutation({
    mutationFn: (request: () => Promise<StatedCallsAnswer>) => request(),
    onSuccess: (answer) => {
      client.setQueryData(STATED_CALLS_KEY, answer);
      onChange();
    },
  });
  const state = (never: boolean) => change.mutate(() => stateCall({ from, to, never }));
  const ofService = (calls: StatedCall[] = []) => calls.filter((call) => call.to === to);
  const problem = change.error ?? stated.error;

  return (
    <div className="mt-2 space-y-2">
      <div className="flex flex-wrap items-center gap-2">
        <select
          className="field min-w-0"
          aria-label="Caller"
          value={from}
          onChange={(event) => setFrom(event.target.value)}
        >
          {callers.map((name) => (
            <option key={name} value={name}>
              {visibleText(name)}
            </option>
          ))}
        </select>
        {[false, true].map((never) => (
          <button
            key={String(never)}
            type="button"
            className="button"
            disabled={change.isPending}
            onClick={() => state(never)}
          >
            {never ? "never calls" : "calls"} <bdi>{visibleText(to)}</bdi>
          </button>
        ))}
      </div>
      <p className="text-muted">This holds for all journeys and all users.</p>
      <ul aria-label="Stated calls" className="space-y-1">
        {ofService(stated.data?.of_settings).map((call) => (
          <li key={`settings ${call.from}`}>
            <Statement call={call} /> <span className="text-muted">(settings file)</span>
          </li>
        ))}
        {ofService(stated.data?.saved).map((call) => (
          <li key={call.from}>
            <Statement call={call} />{" "}
            <button
              type="button"
              className="link"
              onClick={() => change.mutate(() => removeStatedCall(call))}
            >
              Remove
            </button>
          </li>
        ))}
      </ul>
      {problem && <p role="alert">{visibleText(problem.message)}</p>}
    </div>
  );
}

function Statement({ call }: { call: StatedCall }) {
  return (
    <span className="data">
      <bdi>{visibleText(call.from)}</bdi> {call.never ? "never calls" : "calls"}{" "}
      <bdi>{visibleText(call.to)}</bdi>
    </span>
  );
}
