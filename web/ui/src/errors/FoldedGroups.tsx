// Lists the groups that are folded below another one. Each unfolds to its example.

import { useState } from "react";
import type { ErrorGroup } from "../api";
import { ServiceName } from "../components/Tags";
import { counted } from "../text/counted";
import { Summary } from "./columns";
import { sharedPart } from "./folding";
import { GroupDetail } from "./GroupDetail";

export function FoldedGroups({ groups }: { groups: readonly ErrorGroup[] }) {
  if (groups.length === 0) return null;
  return (
    <section className="px-4 pt-3 text-sm sm:pl-11">
      <h2 className="mb-1 text-xs text-muted">Other errors of the same requests</h2>
      <ul className="panel divide-y divide-line">
        {groups.map((group) => (
          <FoldedGroup key={group.id} group={group} />
        ))}
      </ul>
    </section>
  );
}

function FoldedGroup({ group }: { group: ErrorGroup }) {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <li>
      <div className="flex items-center gap-x-3 px-2">
        <button
          type="button"
          className="table-toggle min-w-6"
          aria-expanded={isOpen}
          aria-label={isOpen ? "Fold" : "Unfold"}
          onClick={() => setIsOpen(!isOpen)}
        />
        <div className="min-w-0 flex-1">
          <Summary group={group} />
        </div>
        <ServiceName name={group.service} className="max-w-[25%] max-sm:hidden" />
        <span className="text-xs text-muted tabular-nums">
          {sharedPart(group) ?? counted(group.count, "record")}
        </span>
      </div>
      {isOpen && <GroupDetail group={group} />}
    </li>
  );
}
