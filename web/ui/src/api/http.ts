// Requests to the HTTP API: addresses, exact integers, errors that name what is wrong.

import { BASE } from "./base";
import { noteAnswer } from "./partial";
import { timeoutOf } from "./patience";
import type { AnswerOf, BodyOf, Method, ParametersOf, PathWith } from "./schema";

/** An answer that is not 2xx, or no answer at all (`status` 0). */
export class ApiError extends Error {
  readonly status: number;
  /** Byte offset in the query, when the query is at fault. */
  readonly position: number | undefined;
  /** Whether an id was not found in a part of the records only. */
  isPartial = false;

  /** Nobody answered, or a proxy in place of needle. */
  get unreachable(): boolean {
    return this.status === 0;
  }

  constructor(status: number, message: string, position?: number) {
    super(message);
    this.status = status;
    this.position = position;
  }
}

// Integers beyond 2^53 would be rounded; where there may be one, numbers are read from their source
// text. Digits behind a quotation mark are an id: a large journey has a hundred thousand of them.
const LONG_INTEGER = /[:,[]\s*-?\d{16}/;

/** The fields that hold what senders sent. Only their types allow a bigint. */
const SENT_VALUES = new Set(["attributes", "body", "fields", "resource", "rows", "scope"]);

/** Parses JSON. Integers that senders sent stay exact, as a bigint where a number cannot. */
export function parseJson(text: string): unknown {
  if (!LONG_INTEGER.test(text)) return JSON.parse(text);
  const exact = (_key: string, value: unknown, context?: { source?: string }) => {
    if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
    return context?.source !== undefined && /^-?\d+$/.test(context.source)
      ? BigInt(context.source)
      : value;
  };
  return withNumbers(JSON.parse(text, exact as (key: string, value: unknown) => unknown));
}

/** Rounds needle's own integers, such as a duration of more than 104 days: pages compute with them. */
function withNumbers(value: unknown): unknown {
  if (typeof value === "bigint") return Number(value);
  if (typeof value !== "object" || value === null) return value;
  const fields = value as Record<string, unknown>;
  for (const key of Object.keys(fields)) {
    if (!SENT_VALUES.has(key)) fields[key] = withNumbers(fields[key]);
  }
  return value;
}

export function errorOf(status: number, text: string): ApiError {
  let answer: unknown;
  try {
    answer = JSON.parse(text);
  } catch {
    // needle explains its errors in JSON: this is a proxy that can't reach it.
    const isProxy = status === 502 || status === 504;
    return new ApiError(isProxy ? 0 : status, text.trim() || `The server answered ${status}.`);
  }
  const outer = (answer ?? {}) as Record<string, unknown>;
  const inner =
    typeof outer["error"] === "object" && outer["error"] !== null
      ? (outer["error"] as Record<string, unknown>)
      : outer;
  const message = [inner["message"], inner["error"], inner["detail"]].find(
    (m) => typeof m === "string",
  );
  const position = inner["position"];
  const error = new ApiError(
    status,
    (message as string | undefined) ?? `The server answered ${status}.`,
    typeof position === "number" ? position : undefined,
  );
  error.isPartial = Array.isArray(inner["reasons"]);
  return error;
}

export async function get<P extends PathWith<"get">>(
  path: P,
  parameters: ParametersOf<"get", P>,
  signal?: AbortSignal,
): Promise<AnswerOf<"get", P>> {
  let response: Response;
  let text: string;
  try {
    response = await fetch(fill(path, { ...timeoutOf(path), ...parameters }), {
      signal: signal ?? null,
      headers: { accept: "application/json" },
    });
    text = await response.text();
  } catch (cause) {
    if (signal?.aborted) throw cause;
    throw new ApiError(0, `Can't reach needle at ${location.host}.`);
  }
  if (!response.ok) throw errorOf(response.status, text);
  const answer = parseJson(text);
  noteAnswer(answer, signal);
  return answer as AnswerOf<"get", P>;
}

/** The address of a route with these parameters. */
export function address<P extends PathWith<"get">>(
  path: P,
  parameters: ParametersOf<"get", P>,
): string {
  return fill(path, parameters);
}

/** Puts each parameter at its place in the path, or else into the query string. */
function fill(template: string, parameters: object): string {
  let path = BASE + template;
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    if (template.includes(`{${name}}`)) path = path.replace(`{${name}}`, encodeURIComponent(value));
    else if (value !== undefined && value !== "") query.set(name, String(value));
  }
  const tail = query.toString();
  return tail ? `${path}?${tail}` : path;
}

/** Sends JSON; other sites cannot, because the server asks the browser where the page is from. */
export async function send<M extends Exclude<Method, "get">, P extends PathWith<M>>(
  method: M,
  path: P,
  parameters: ParametersOf<M, P>,
  body?: BodyOf<M, P>,
  signal?: AbortSignal,
): Promise<AnswerOf<M, P>> {
  const response = await fetch(
    fill(path, { ...(path === "/api/v1/sql" && timeoutOf(path)), ...parameters }),
    {
      method: method.toUpperCase(),
      headers: body === undefined ? {} : { "content-type": "application/json" },
      body: body === undefined ? null : JSON.stringify(body),
      signal: signal ?? null,
    },
  ).catch((cause: unknown) => {
    if (signal?.aborted) throw cause;
    throw new ApiError(0, `Can't reach needle at ${location.host}.`);
  });
  const text = await response.text();
  if (!response.ok) throw errorOf(response.status, text);
  return parseJson(text) as AnswerOf<M, P>;
}

/** The time range of a request, as the API reads it. */
export interface Times {
  start?: string | undefined;
  end?: string | undefined;
}

/** Which records a request is about. */
export interface Scoped extends Times {
  q: string;
}
