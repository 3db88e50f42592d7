// The query box as a combobox: arrows choose, Tab or Enter take what was chosen, Escape leaves.
// Without a choice Enter runs the query, whatever is suggested.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState, type RefObject } from "react";
import { askedAt } from "./complete";
import { describing, undescribed, type Query } from "./described";
import { useSuggestions, type Suggestion } from "./useSuggestions";

type Key = Pick<React.KeyboardEvent, "key" | "shiftKey" | "ctrlKey" | "metaKey" | "altKey">;

export interface Completion {
  /** The description of the text, or of an earlier one while it is under way. */
  known: Query;
  suggestions: readonly Suggestion[];
  /** -1 while none is chosen. */
  chosen: number;
  onInput: (box: HTMLTextAreaElement) => void;
  close: () => void;
  take: (suggestion: Suggestion) => void;
  /** Whether the key was meant for the suggestions. */
  onKey: (event: Key) => boolean;
}

export function useCompletion(
  box: RefObject<HTMLTextAreaElement | null>,
  text: string,
  onChange: (value: string) => void,
): Completion {
  const [typedAt, setTypedAt] = useState<{ text: string; caret: number } | null>(null);
  const [chosen, setChosen] = useState(-1);
  const caret = typedAt?.text === text ? typedAt.caret : undefined;
  const described = useQuery({ ...describing(text, caret), placeholderData: keepPreviousData });
  const known = described.data ?? undescribed("");
  const asked = caret === undefined ? null : askedAt(text, caret, known);
  const suggestions = useSuggestions(asked);
  const at = Math.min(chosen, suggestions.length - 1);

  const close = () => {
    setTypedAt(null);
    setChosen(-1);
  };
  const onInput = (element: HTMLTextAreaElement) => {
    setTypedAt({ text: element.value, caret: element.selectionStart });
    setChosen(-1);
  };
  const take = (suggestion: Suggestion) => {
    const element = box.current;
    if (!element || !asked || caret === undefined) return;
    element.focus();
    element.setSelectionRange(asked.start, caret);
    // Typed by the browser, so that undo takes it back.
    if (document.execCommand("insertText", false, suggestion.text)) return;
    onChange(text.slice(0, asked.start) + suggestion.text + text.slice(caret));
    close();
  };
  const onKey = ({ key, ...held }: Key) => {
    if (["ArrowLeft", "ArrowRight", "Home", "End"].includes(key)) close();
    if (suggestions.length === 0 || held.shiftKey || held.ctrlKey || held.metaKey || held.altKey)
      return false;
    const picked = suggestions[key === "Tab" ? Math.max(0, at) : at];
    if (key === "ArrowDown") setChosen((at + 1) % suggestions.length);
    else if (key === "ArrowUp") setChosen(at <= 0 ? suggestions.length - 1 : at - 1);
    else if (key === "Escape") close();
    else if ((key === "Tab" || key === "Enter") && picked) take(picked);
    else return false;
    return true;
  };
  return { known, suggestions, chosen: at, onInput, close, take, onKey };
}
