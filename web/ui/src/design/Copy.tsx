// Copying: a small button beside a value, and a menu of forms.

import { useState, type ReactNode } from "react";
import { Icon } from "./Icon";
import { Menu } from "./Menu";

async function copyText(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    return copyBySelection(text);
  }
}

/** Where the clipboard is not offered (plain http on another host) the old way still works. */
function copyBySelection(text: string): boolean {
  const area = document.createElement("textarea");
  area.value = text;
  area.className = "visually-hidden";
  document.body.append(area);
  area.select();
  const copied = document.execCommand("copy");
  area.remove();
  return copied;
}

function useCopied(): [string | null, (text: string) => void] {
  const [done, setDone] = useState<string | null>(null);
  const copy = (text: string) => {
    void copyText(text).then((copied) => {
      setDone(copied ? text : null);
      setTimeout(() => setDone(null), 1_400);
    });
  };
  return [done, copy];
}

export function CopyButton({ text, label }: { text: string; label: string }) {
  const [done, copy] = useCopied();
  return (
    <button
      type="button"
      className={`icon-button size-6 ${done === null ? "" : "text-ok"}`}
      aria-label={done === null ? label : "Copied"}
      title={label}
      onClick={(event) => {
        event.stopPropagation();
        copy(text);
      }}
    >
      <Icon name={done === null ? "copy" : "check"} size={13} />
    </button>
  );
}

/** A button with its label, for a text that is not on the page. `text` is null if there is none. */
export function CopyAction({ text, label }: { text: () => string | null; label: string }) {
  const [done, copy] = useCopied();
  return (
    <button
      type="button"
      className="button"
      onClick={() => {
        const made = text();
        if (made !== null) copy(made);
      }}
    >
      <Icon name={done === null ? "copy" : "check"} />
      <span aria-live="polite">{done === null ? label : "Copied"}</span>
    </button>
  );
}

export interface CopyChoice {
  label: string;
  text: string;
}

interface CopyMenuProps {
  label: string;
  icon: ReactNode;
  /** Made when the menu opens. */
  choices: () => readonly CopyChoice[];
  /** Further items, below the choices. */
  children?: ReactNode;
}

export function CopyMenu({ label, icon, choices, children }: CopyMenuProps) {
  const [done, copy] = useCopied();
  return (
    <Menu
      label={label}
      align="right"
      button={
        <>
          {done === null ? icon : <Icon name="check" />}
          <span className="max-sm:sr-only">{done === null ? label : "Copied"}</span>
        </>
      }
    >
      {(close) => (
        <div className="w-[min(440px,calc(100vw-24px))] p-1">
          {choices().map((choice) => (
            <button
              key={choice.label}
              type="button"
              className="menu-item flex-col items-start gap-0"
              onClick={() => {
                copy(choice.text);
                close();
              }}
            >
              <span className="font-medium">Copy {lowerFirst(choice.label)}</span>
              <span className="w-full truncate font-mono text-xs text-faint">{choice.text}</span>
            </button>
          ))}
          {children}
        </div>
      )}
    </Menu>
  );
}

/** "Link" within a sentence; a name in capitals stays one. */
function lowerFirst(label: string): string {
  return /^[A-Z][a-z ]/.test(label) ? label.charAt(0).toLowerCase() + label.slice(1) : label;
}
