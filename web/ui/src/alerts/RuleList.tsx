// The rules with their last evaluation, and who gets their alerts.

import type { AlertRuleStatus } from "../api";
import { DataLine } from "../components/Data";
import { RoleBadge } from "../session/RoleField";
import { Notice } from "../design/Notice";
import { Labels, Problem, Remarks, RuleLink, When } from "./AlertParts";
import { DURATIONS } from "./draft";
import { Paged } from "./Paged";

export function RuleList({ rules }: { rules: readonly AlertRuleStatus[] }) {
  const failingFirst = rules.toSorted((a, b) => Number(!a.problem) - Number(!b.problem));
  return (
    <Paged items={failingFirst} first={20} noun="rule" className="panel divide-y divide-line">
      {(status) => <RuleRow key={status.rule.name} {...status} />}
    </Paged>
  );
}

function RuleRow({ rule, in_file, evaluated, problem, notes, firing, pending }: AlertRuleStatus) {
  const times = DURATIONS.flatMap((key) => (rule[key] ? `${key} ${rule[key]}` : []));
  return (
    <li className="space-y-1 px-3 py-2">
      <div className="alert-line">
        <RuleLink name={rule.name} />
        {Object.entries({ firing, pending }).map(
          ([state, count]) =>
            count > 0 && (
              <span key={state} className="badge" data-state={state}>
                {count.toLocaleString("en")} {state}
              </span>
            ),
        )}
        {rule.why && <span className="badge">causes</span>}
        <RoleBadge role={rule.role} />
        {in_file && <span className="badge">rule file</span>}
        <Labels labels={rule.labels} />
        <span className="text-sm text-muted sm:ml-auto">
          <DataLine text={times.join(" · ")} />
          {evaluated === null ? " · not evaluated yet" : " · evaluated "}
          {evaluated !== null && <When time={evaluated} />}
        </span>
      </div>
      {rule.query && <DataLine text={rule.query} className="block font-mono text-sm" />}
      {problem !== null && <Problem text={problem} />}
      <Remarks notes={notes} />
    </li>
  );
}

export function Receivers({ receivers }: { receivers: readonly string[] }) {
  if (receivers.length > 0) {
    return (
      <p className="text-sm text-muted">
        Alerts are sent to <DataLine text={receivers.join(", ")} />.
      </p>
    );
  }
  return (
    <Notice tone="info">
      Alerts are only listed here and sent nowhere. To send them, start needle with{" "}
      <code className="whitespace-nowrap">--alertmanager URL</code>, or add a webhook to its
      settings. A receiver gets only the alerts of the tenants that it names there.
    </Notice>
  );
}
