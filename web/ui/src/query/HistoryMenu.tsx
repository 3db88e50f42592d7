// Earlier queries, below the query box.

import { useEffect, useRef, useState } from "react";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { clampText, visibleText } from "../text/visible";
import { clearHistory, HISTORY_MAX, readHistory } from "./history";

const SHOWN_LENGTH_MAX = 300;

/** Opens the history from the query box, if the caret can go no further down. */
export function openHistory(event: React.KeyboardEvent<HTMLTextAreaElement>): void {
  const box = event.currentTarget;
  if (box.selectionStart < box.value.length) return;
  event.preventDefault();
  box.form?.querySelector<HTMLElement>(".query-history button")?.click();
}

export function HistoryMenu({ onRun }: { onRun: (q: string) => void }) {
  return (
    <div className="query-history">
      <Menu label="Query history" className="icon-button size-6" button={<Icon name="history" />}>
        {(close) => (
          <Queries
            close={close}
            onRun={(q) => {
              close();
              onRun(q);
            }}
          />
        )}
      </Menu>
    </div>
  );
}

function Queries({ close, onRun }: { close: () => void; onRun: (q: string) => void }) {
  const [queries] = useState(readHistory);
  const list = useRef<HTMLDivElement>(null);
  useEffect(() => list.current?.querySelector("button")?.focus(), []);
  if (queries.length === 0)
    return <p className="p-3 text-sm text-muted">Queries that you run are listed here.</p>;
  return (
    <div className="p-1">
      <div ref={list} className="max-h-80 overflow-y-auto">
        {queries.map((q) => (
          <button key={q} type="button" className="menu-item font-mono" onClick={() => onRun(q)}>
            <bdi className="truncate">{visibleText(clampText(q, SHOWN_LENGTH_MAX))}</bdi>
          </button>
        ))}
      </div>
      <div className="mt-1 flex items-center justify-between border-t border-line pt-1 pl-2">
        <span className="text-xs">The last {HISTORY_MAX}, in this browser</span>
        <button
          type="button"
          className="menu-item w-auto text-muted"
          onClick={() => {
            clearHistory();
            close();
          }}
        >
          Clear history
        </button>
      </div>
    </div>
  );
}
