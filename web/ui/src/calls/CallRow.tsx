// Shows one entry of a table of calls, and unfolds its statement.

import { useState } from "react";
import type { CallSummary } from "../api";
import { DataBlock, DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { Meter } from "../design/Meter";
import { ServiceLink } from "../services/ServiceLink";
import { counted } from "../text/counted";
import { formatDuration } from "../time/duration";
import { CallsLink } from "./CallsLink";
import type { Entry } from "./entries";
import { describeCalls, describeTokens, formatPerRequest } from "./format";
import { TargetLink } from "./TargetLink";

/** The end of the calls that a table names. The page is about the other end. */
export type Peer = "target" | "service";

const COLUMNS = 7;

interface CallRowProps {
  entry: Entry;
  peer: Peer;
  /** The total time that fills the bar. */
  longestNs: number;
}

export function CallRow({ entry, peer, longestNs }: CallRowProps) {
  const { call, excerpt } = entry;
  const [isOpen, setIsOpen] = useState(false);
  return (
    <tbody>
      <tr>
        <td>
          <Label call={call} />
          {excerpt !== null && (
            <button
              type="button"
              className="call-statement"
              aria-expanded={isOpen}
              onClick={() => setIsOpen(!isOpen)}
            >
              <DataLine text={excerpt} />
            </button>
          )}
          <p className="text-xs text-muted">{describeTokens([call])}</p>
          <Transports entry={entry} />
          <div data-narrow className="text-xs text-muted">
            <PeerLink call={call} peer={peer} />
            <p>{describeCalls(call)}</p>
          </div>
        </td>
        <td data-wide data-text>
          <PeerLink call={call} peer={peer} />
        </td>
        <td>
          <span className="flex items-center justify-end gap-2">
            <Meter share={call.total_ns / longestNs} className="h-1.5 w-16 max-lg:hidden" />
            <span className="w-14">{formatDuration(call.total_ns)}</span>
          </span>
        </td>
        <td data-wide>{call.calls.toLocaleString("en")}</td>
        <td data-wide>{formatPerRequest(call.calls_per_request)}</td>
        <td data-wide>{formatDuration(call.p95_ns)}</td>
        <td data-wide className={call.errors > 0 ? "text-error" : "text-muted"}>
          {call.errors.toLocaleString("en")}
        </td>
      </tr>
      {isOpen && (
        <tr>
          <td colSpan={COLUMNS}>
            <div className="call-whole">
              <DataBlock text={call.statement ?? ""} />
            </div>
          </td>
        </tr>
      )}
    </tbody>
  );
}

function Label({ call }: { call: CallSummary }) {
  const { repeated } = call;
  return (
    <p className="flex flex-wrap items-center gap-x-2">
      <CallsLink call={call} className="link min-w-6 font-medium" />
      {repeated && (
        <JourneyLink id={repeated.trace_id} className="text-xs leading-6 text-warn underline">
          <b>N+1</b>: {counted(repeated.times, "time")} in one trace
        </JourneyLink>
      )}
      {call.is_transport && <span className="text-xs text-muted">a part of other calls</span>}
    </p>
  );
}

function Transports({ entry }: { entry: Entry }) {
  const lead = entry.sharesTransports ? "All calls to this target are sent as" : "Sent as";
  return entry.transports.map((transport) => (
    <p key={transport.query} className="text-xs leading-6 text-muted">
      {lead} {transport.calls.toLocaleString("en")} ×{" "}
      <CallsLink call={transport} className="link underline" />
      {transport.errors > 0 && `, ${transport.errors.toLocaleString("en")} failed`}
    </p>
  ));
}

function PeerLink({ call, peer }: { call: CallSummary; peer: Peer }) {
  const callee = call.target_kind === "queue" ? null : call.callee;
  const service = peer === "service" ? call.service : callee;
  if (service !== null)
    return <ServiceLink name={service} wraps className="leading-6 hover:underline" />;
  if (call.target === null) return <span className="text-muted">unknown target</span>;
  return (
    <TargetLink name={call.target} className="link block leading-6">
      <DataLine text={call.target} />
    </TargetLink>
  );
}
