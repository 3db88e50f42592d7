// Keys and the query language on one page.

import { useEffect, useRef } from "react";
import { Icon } from "../design/Icon";
import { useHotkeys } from "../keys/hotkeys";
import { EXAMPLES } from "../query/SyntaxExamples";

const KEYS: readonly [string, readonly [string, string][]][] = [
  [
    "Everywhere",
    [
      ["/", "search"],
      ["↓", "in the search box: history"],
      ["r", "refresh"],
      ["l", "live"],
      ["!", "alerts"],
      ["Esc", "back, close"],
      ["?", "this page"],
    ],
  ],
  [
    "Lists",
    [
      ["j k", "next, previous row"],
      ["Enter", "open"],
      ["x", "unfold in place"],
    ],
  ],
  [
    "Charts",
    [
      ["← →", "previous, next; with Shift a longer time"],
      ["Enter", "select it"],
    ],
  ],
  [
    "Live",
    [
      ["Space", "pause, follow"],
      ["m", "set a marker"],
    ],
  ],
  [
    "Journey",
    [
      ["e E", "next, previous error"],
      ["g", "next gap"],
      ["n p", "next, previous match"],
      ["[ ]", "fold, unfold one level"],
      ["← →", "fold, unfold a row"],
      ["w s", "zoom in, out"],
      ["a d", "move left, right"],
      ["f 0", "fit the selection, all"],
    ],
  ],
];

export default function HelpDialog({ close }: { close: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  useHotkeys({ Escape: close, "?": close });
  return (
    <dialog
      ref={dialog}
      aria-labelledby="help-title"
      className="pop max-h-[85vh] w-[min(820px,calc(100vw-24px))] p-0"
      onClose={close}
    >
      <div className="flex items-center border-b border-line px-5 py-3">
        <h2 id="help-title" className="text-lg font-semibold">
          Help
        </h2>
        <button type="button" className="icon-button ml-auto" aria-label="Close" onClick={close}>
          <Icon name="close" />
        </button>
      </div>
      <div className="grid gap-x-8 gap-y-5 p-5 sm:grid-cols-2">
        <div className="space-y-5">
          {KEYS.map(([title, keys]) => (
            <section key={title}>
              <h3 className="mb-1.5 text-sm font-semibold text-muted">{title}</h3>
              <dl className="grid grid-cols-[80px_1fr] items-center gap-y-1 text-sm">
                {keys.map(([key, does]) => (
                  <div key={key} className="contents">
                    <dt className="flex gap-1">
                      {key.split(" ").map((one) => (
                        <kbd key={one} className="key">
                          {one}
                        </kbd>
                      ))}
                    </dt>
                    <dd>{does}</dd>
                  </div>
                ))}
              </dl>
            </section>
          ))}
        </div>
        <section>
          <h3 className="mb-1.5 text-sm font-semibold text-muted">Search syntax</h3>
          <p className="mb-2 text-sm text-muted">
            Paste an ID, a text that contains one, or its first 8 characters, and press Enter: its
            journey opens.
          </p>
          <dl className="space-y-2 text-sm">
            {EXAMPLES.map(([query, does]) => (
              <div key={query}>
                <dt className="font-mono text-text">{query}</dt>
                <dd className="text-muted">{does}</dd>
              </div>
            ))}
          </dl>
        </section>
      </div>
    </dialog>
  );
}
