// Puts the groups that one failure causes below the group that the server names for them.

import type { ErrorGroup } from "../api";
import { counted } from "../text/counted";

type Counts = Pick<ErrorGroup, "count" | "requests" | "shared_requests">;

/** A group with a row of its own. */
export interface LeadingGroup extends ErrorGroup {
  folded: ErrorGroup[];
}

export function foldGroups(groups: readonly ErrorGroup[]): LeadingGroup[] {
  const foldedInto = (id: string) => groups.filter((group) => group.folded_into === id);
  const withFolded = (group: ErrorGroup) => ({ ...group, folded: foldedInto(group.id) });
  return groups.filter((group) => group.folded_into === null).map(withFolded);
}

/** Returns "70 of its 118 requests" if only a part of a folded group belongs to the failure. */
export function sharedPart({ requests, shared_requests }: Counts): string | null {
  const shared = shared_requests ?? requests;
  if (shared === requests) return null;
  return `${shared.toLocaleString("en")} of its ${counted(requests, "request")}`;
}

/** Says what is folded below a group. Requests are not added up, because groups share them. */
export function foldedText(groups: readonly Counts[]): string {
  const head = `+ ${counted(groups.length, "group")} of the same requests`;
  const parts = groups.flatMap((group) => sharedPart(group) ?? []);
  if (parts.length === 0) {
    const records = groups.reduce((all, group) => all + group.count, 0);
    return `${head}, ${counted(records, "record")}`;
  }
  return groups.length === 1
    ? `+ 1 group, in ${parts[0]}`
    : `${head}, ${parts.length} only in part`;
}
