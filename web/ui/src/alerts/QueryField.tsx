// The query of a rule, with the colours and the suggestions of the box at the top.

import { useRef } from "react";
import { Colored } from "../query/Colored";
import { SUGGESTIONS_ID, suggestionId, SuggestionList } from "../query/SuggestionList";
import { useCompletion } from "../query/useCompletion";

interface QueryFieldProps {
  text: string;
  why: boolean;
  readOnly: boolean;
  onChange: (text: string) => void;
  onEnter: () => void;
}

export function QueryField({ text, why, readOnly, onChange, onEnter }: QueryFieldProps) {
  const box = useRef<HTMLTextAreaElement>(null);
  const completion = useCompletion(box, text, onChange);
  const { known, suggestions, chosen } = completion;
  return (
    <div className="rule-field">
      <label htmlFor="rule-query">Query</label>
      <div className="query-box">
        <div className="query-text">
          <div>
            <Colored text={text} known={known} isTyping={document.activeElement === box.current} />
            <textarea
              ref={box}
              id="rule-query"
              aria-autocomplete="list"
              aria-haspopup="listbox"
              aria-controls={suggestions.length > 0 ? SUGGESTIONS_ID : undefined}
              aria-activedescendant={chosen >= 0 ? suggestionId(chosen) : undefined}
              aria-describedby="rule-query-hint"
              rows={1}
              spellCheck={false}
              autoCapitalize="off"
              autoComplete="off"
              readOnly={readOnly}
              value={text}
              onChange={(event) => {
                onChange(event.target.value);
                completion.onInput(event.target);
              }}
              onBlur={completion.close}
              onPointerDown={completion.close}
              onKeyDown={(event) => {
                if (event.nativeEvent.isComposing) return;
                if (completion.onKey(event)) event.preventDefault();
                else if (event.key === "Enter" && !event.shiftKey) {
                  event.preventDefault();
                  completion.close();
                  onEnter();
                }
              }}
            />
          </div>
        </div>
        <SuggestionList {...completion} enter="preview" />
      </div>
      <p id="rule-query-hint">
        <Hint why={why} isTable={known.result === "table"} />
      </p>
    </div>
  );
}

function Hint({ why, isTable }: { why: boolean; isTable: boolean }) {
  if (why) return "Each incident is one alert. The query selects requests; empty means all.";
  return isTable ? (
    <>
      Each row of the table is an alert. A threshold is a step: <code>{"| where count>3"}</code>
    </>
  ) : (
    <>
      One alert fires while any record matches. For a threshold, add{" "}
      <code>{"| count() by service | where count>3"}</code>
    </>
  );
}
