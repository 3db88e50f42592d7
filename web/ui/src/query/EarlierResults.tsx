// Says that the results below are not those of the query in the box, while the server is away.

import { Notice } from "../design/Notice";
import { useStatus } from "../shell/useStatus";

/** `isShown` is whether the view shows the answer to an earlier question. */
export function EarlierResults({ isShown }: { isShown: boolean }) {
  const isAway = useStatus().error?.unreachable === true;
  if (!isShown || !isAway) return null;
  return (
    <Notice tone="warn" className="m-2">
      These are the results of the previous search. The new one runs when the server answers.
    </Notice>
  );
}
