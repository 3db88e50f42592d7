// The alerts that fire or are pending, rule by rule.

import type { Alert } from "../api";
import { DataLine } from "../components/Data";
import { counted } from "../text/counted";
import { AlertLinks, Finding, Labels, lasted, RuleLink, When } from "./AlertParts";
import { byRule } from "./lists";
import { Paged } from "./Paged";

export function ActiveAlerts({ alerts }: { alerts: readonly Alert[] }) {
  return (
    <Paged items={byRule(alerts)} first={10} noun="rule" className="space-y-3">
      {([rule, own]) => (
        <li key={rule} className="panel">
          <h3 className="flex items-baseline gap-3 px-3 py-2">
            <RuleLink name={rule} />
            <span className="shrink-0 text-sm text-muted">{counted(own.length, "alert")}</span>
          </h3>
          <Paged items={own} first={3} noun="alert">
            {(alert) => <ActiveAlert key={alert.fingerprint} alert={alert} />}
          </Paged>
        </li>
      )}
    </Paged>
  );
}

function ActiveAlert({ alert }: { alert: Alert }) {
  const since = alert.fired ?? alert.since;
  return (
    <li className="space-y-1 border-t border-line px-3 py-2">
      <div className="alert-line">
        <span className="badge" data-state={alert.state}>
          {alert.state}
        </span>
        <span className="text-sm text-muted">
          since <When time={since} /> ({lasted(since, null)})
        </span>
        <Labels labels={alert.labels} />
        <span className="sm:ml-auto">
          <AlertLinks alert={alert} />
        </span>
      </div>
      <Finding alert={alert} />
      {alert.samples.length > 0 && (
        <div className="space-y-1 rounded-md bg-sunken px-2 py-1.5 font-mono text-xs">
          {alert.samples.map((line, i) => (
            // Two records can have the same line.
            // oxlint-disable-next-line react/no-array-index-key
            <DataLine key={i} text={line} className="block" />
          ))}
        </div>
      )}
    </li>
  );
}
