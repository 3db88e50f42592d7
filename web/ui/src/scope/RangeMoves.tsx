// Moves the time range by its own length, or doubles it.

import { Icon, type IconName } from "../design/Icon";
import { movedRange, type Move } from "../time/range";
import { useScope } from "./ScopeProvider";

const MOVES: readonly { move: Move; label: string; icon: IconName }[] = [
  { move: "earlier", label: "Earlier", icon: "left" },
  { move: "wider", label: "Zoom out", icon: "zoomOut" },
  { move: "later", label: "Later", icon: "chevron" },
];

export function RangeMoves({ hasWords = false }: { hasWords?: boolean }) {
  const { times, asOf, go } = useScope();
  return MOVES.map(({ move, label, icon }) => {
    const next = movedRange(times, move, asOf);
    return (
      <button
        key={move}
        type="button"
        className={hasWords ? "button" : "icon-button size-7 disabled:opacity-40"}
        title={label}
        disabled={next === null}
        onClick={() => next && go({ ...next })}
      >
        <Icon name={icon} />
        {hasWords && label}
      </button>
    );
  });
}
