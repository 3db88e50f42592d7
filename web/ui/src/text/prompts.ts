// Reads the messages of a call to a model, as OpenTelemetry's conventions for GenAI record them.

import type { Attributes } from "../api";
import { parseExactly } from "./json";
import { jsonText, valueText } from "./value";

export interface PromptMessage {
  role: string;
  text: string;
}

const MESSAGE_LIST = /^gen_ai\.(input|output)\.messages$/;
/** The older form has attributes for each message: `gen_ai.prompt.0.role`, and `.content`. */
const NUMBERED_CONTENT = /^gen_ai\.(prompt|completion)\.\d+\.content$/;

/** Returns the messages in an attribute; null if it holds something else. */
export function messagesOf(attributes: Attributes, key: string): PromptMessage[] | null {
  const value = attributes[key];
  if (NUMBERED_CONTENT.test(key)) {
    const role = valueText(attributes[key.replace(/content$/, "role")]);
    return [{ role, text: valueText(value) }];
  }
  if (!MESSAGE_LIST.test(key)) return null;
  const list = typeof value === "string" ? parseExactly(value) : value;
  if (!Array.isArray(list) || list.length === 0) return null;
  const messages = list.map(readMessage);
  return messages.every((message) => message !== null) ? messages : null;
}

function readMessage(message: unknown): PromptMessage | null {
  const { role, parts, content } = fieldsOf(message);
  const said = parts ?? content;
  if (typeof role !== "string" || said === undefined || said === null) return null;
  return { role, text: [said].flat().map(textOfPart).join("\n") };
}

/** Returns the text of a part. Any other part, such as a tool call or an image, stays JSON. */
function textOfPart(part: unknown): string {
  if (typeof part === "string") return part;
  const { type, content } = fieldsOf(part);
  return type === "text" && typeof content === "string" ? content : jsonText(part, 2);
}

function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}
