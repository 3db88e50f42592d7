// Puts the groups that one failure causes below the group that the server names for them.

import type { ErrorGroup } from "../api";

/** A group with a row of its own. */
export interface LeadingGroup extends ErrorGroup {
  folded: ErrorGroup[];
}

export function foldGroups(groups: readonly ErrorGroup[]): LeadingGroup[] {
  const foldedInto = (id: string) => groups.filter((group) => group.folded_into === id);
  const withFolded = (group: ErrorGroup) => ({ ...group, folded: foldedInto(group.id) });
  return groups.filter((group) => group.folded_into === null).map(withFolded);
}
