// Alerts with the time for which they fired: those of the history, or of a preview.

import type { Alert } from "../api";
import { AlertLinks, Finding, Labels, lasted, RuleLink, When } from "./AlertParts";
import { Paged } from "./Paged";

export function PastAlerts(props: { alerts: readonly Alert[]; isPreview?: boolean }) {
  const { alerts, isPreview = false } = props;
  return (
    <Paged items={alerts} first={20} noun="alert" className="panel divide-y divide-line">
      {(alert) => {
        const fired = alert.fired ?? alert.since;
        return (
          <li key={`${alert.fingerprint} ${alert.since}`} className="alert-past">
            <p className="flex flex-wrap gap-x-2 text-sm sm:flex-col">
              <When time={fired} />
              <span className="text-muted">
                {alert.ended === null ? "still firing" : `lasted ${lasted(fired, alert.ended)}`}
              </span>
            </p>
            <div className="min-w-0 space-y-0.5">
              <div className="alert-line">
                {!isPreview && <RuleLink name={alert.rule} />}
                <Labels labels={alert.labels} />
              </div>
              <Finding alert={alert} />
            </div>
            <AlertLinks alert={alert} apart={isPreview} />
          </li>
        );
      }}
    </Paged>
  );
}
