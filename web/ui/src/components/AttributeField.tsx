// Shows one attribute of a record. JSON, SQL, prompts and long texts such as stack traces take the
// full width, and stay text.

import { useState } from "react";
import type { Attributes, LogOrSpan } from "../api";
import { messagesOf, type PromptMessage } from "../text/prompts";
import { valueText } from "../text/value";
import { DataBlock, DataLine } from "./Data";
import { Field, type Filter } from "./Field";
import { unfoldedText } from "./unfolding";

interface AttributeFieldProps {
  record: LogOrSpan;
  attributes: Attributes;
  name: string;
  /** What stands before the name in a query; null if no query knows the attribute. */
  prefix: string | null;
  onFilter: Filter;
}

export function AttributeField({
  record,
  attributes,
  name,
  prefix,
  onFilter,
}: AttributeFieldProps) {
  const value = attributes[name];
  const text = valueText(value);
  const messages = messagesOf(attributes, name);
  const unfolded = messages ? null : unfoldedText(name, text);
  const isService = name === "service.name";
  const isSearchable = prefix !== null && typeof value !== "object";
  const query = isService ? "service" : `${prefix}${name}`;
  return (
    <Field
      record={record}
      name={name}
      value={text}
      keys={isService ? [name, "service"] : [name]}
      query={isSearchable ? query : undefined}
      isWide={messages !== null || unfolded !== null}
      onFilter={onFilter}
    >
      {messages ? <Messages messages={messages} /> : unfolded && <Lines text={unfolded} />}
    </Field>
  );
}

function Messages({ messages }: { messages: readonly PromptMessage[] }) {
  return (
    <ol className="space-y-2 pb-1 font-sans">
      {messages.map(({ role, text }, i) => (
        // Messages have no identity but their position.
        // oxlint-disable-next-line react/no-array-index-key
        <li key={i} className="border-l-2 border-line-strong pl-2.5">
          <DataLine text={role} className="block text-xs font-semibold text-muted" />
          <Lines text={text} />
        </li>
      ))}
    </ol>
  );
}

const LINES_SHOWN = 20;

/** Shows the first lines of a text, and the others on demand. */
function Lines({ text }: { text: string }) {
  const [isWhole, setWhole] = useState(false);
  const lines = text.split("\n");
  return (
    <>
      <DataBlock text={isWhole ? text : lines.slice(0, LINES_SHOWN).join("\n")} />
      {lines.length > LINES_SHOWN && (
        <button
          type="button"
          className="link block min-h-6 font-sans"
          aria-expanded={isWhole}
          onClick={() => setWhole(!isWhole)}
        >
          {isWhole ? "Show fewer lines" : `Show all ${lines.length.toLocaleString("en")} lines`}
        </button>
      )}
    </>
  );
}
