// The box at the top of every page: a query, or an id in any form. What was typed is never changed.

import { useNavigate, useRouterState } from "@tanstack/react-router";
import { lazy, Suspense, useEffect, useRef, useState } from "react";
import { idsInText, type IdsInText } from "../api";
import { Icon } from "../design/Icon";
import { useScope } from "../scope/ScopeProvider";
import { Colored } from "./Colored";
import { rememberQuery } from "./history";
import { HistoryMenu, openHistory } from "./HistoryMenu";
import { SUGGESTIONS_ID, suggestionId, SuggestionList } from "./SuggestionList";
import { useNewSearch } from "./useAsk";
import { useCompletion } from "./useCompletion";

// The first page does not need the list of ids.
const IdChoices = lazy(async () => ({ default: (await import("./IdChoices")).IdChoices }));

export function QueryBox() {
  const scope = useScope();
  // The lines around a record are not filtered, and a query in the box would say that they are.
  const path = useRouterState({ select: (state) => state.location.pathname });
  const applied = path.startsWith("/record/") ? "" : scope.q;
  const [draft, setDraft] = useState(applied);
  const [choices, setChoices] = useState<IdsInText | null>(null);
  const [looking, setLooking] = useState(false);
  const box = useRef<HTMLTextAreaElement>(null);
  const runs = useRef(0);
  const completion = useCompletion(box, draft, setDraft);
  const { open, search } = useOpen();
  useEffect(() => setDraft(applied), [applied]);

  const run = async (text: string) => {
    completion.close();
    setChoices(null);
    setLooking(true);
    const number = (runs.current += 1);
    // Without an answer the text is searched for, and the page says what is wrong.
    const found = text.trim() ? await idsInText(text, scope.times).catch(() => null) : null;
    if (number !== runs.current) return;
    setLooking(false);
    const [first, second] = found?.ids ?? [];
    if (!first) search(text);
    else if (second) setChoices(found);
    else open(first.id);
  };
  const suggesting = completion.suggestions.length > 0;
  return (
    <form
      role="search"
      className="query-box"
      onSubmit={(event) => {
        event.preventDefault();
        void run(draft);
      }}
    >
      <Icon name={looking ? "refresh" : "search"} size={16} />
      <div className="query-text">
        <div>
          <Colored text={draft} known={completion.known} isTyping={draft.trim() !== applied} />
          <textarea
            ref={box}
            id="query"
            aria-autocomplete="list"
            aria-haspopup="listbox"
            aria-controls={suggesting ? SUGGESTIONS_ID : undefined}
            aria-activedescendant={
              completion.chosen >= 0 ? suggestionId(completion.chosen) : undefined
            }
            aria-label="Search or paste an ID"
            rows={1}
            placeholder="Search or paste an ID"
            spellCheck={false}
            autoCapitalize="off"
            autoComplete="off"
            value={draft}
            onChange={(event) => {
              setDraft(event.target.value);
              setChoices(null);
              completion.onInput(event.target);
            }}
            onBlur={completion.close}
            onPointerDown={completion.close}
            onKeyDown={(event) => {
              if (event.nativeEvent.isComposing) return;
              if (completion.onKey(event)) event.preventDefault();
              else if (event.key === "ArrowDown" && !event.shiftKey) openHistory(event);
              else if (event.key === "Enter" && !event.shiftKey) {
                event.preventDefault();
                void run(draft);
              } else if (event.key === "Escape") {
                event.preventDefault();
                if (choices) setChoices(null);
                else event.currentTarget.blur();
              }
            }}
          />
        </div>
      </div>
      {draft !== "" && (
        <button
          type="button"
          className="icon-button size-6"
          aria-label="Clear the query"
          onClick={() => {
            setDraft("");
            box.current?.focus();
          }}
        >
          <Icon name="close" size={12} />
        </button>
      )}
      <HistoryMenu
        onRun={(q) => {
          setDraft(q);
          search(q);
          box.current?.focus();
        }}
      />
      <button type="submit" className="visually-hidden" tabIndex={-1}>
        Search
      </button>
      <SuggestionList {...completion} />
      {choices && (
        <Suspense>
          <IdChoices
            {...choices}
            onOpen={open}
            onSearch={() => void search(draft)}
            close={() => setChoices(null)}
          />
        </Suspense>
      )}
    </form>
  );
}

/** Where what was typed leads: a journey, or the results. */
function useOpen(): { open: (id: string) => void; search: (q: string) => void } {
  const scope = useScope();
  const navigate = useNavigate();
  const search = useNewSearch();
  const tz = scope.search.tz ? { tz: scope.search.tz } : {};
  return {
    open: (id) => void navigate({ to: "/journey/$id", params: { id }, search: tz }),
    search: (text) => {
      const q = text.trim();
      rememberQuery(q);
      void search(q);
    },
  };
}
