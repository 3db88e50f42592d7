// Orders the fields of a cause for reading: the version first, the ids of processes last.

import type { Cause } from "../api";

type Field = Pick<Cause["fields"][number], "field" | "value">;

const VERSION_FIELD = /^(service\.)?version$/;
const PROCESS_FIELD = /(^|[._])(instance\.id|container\.id|pod\.uid|pid)$/;
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

/** Returns whether a value is generated, and so means nothing to a reader. */
export function isOpaque({ field, value }: Field): boolean {
  return PROCESS_FIELD.test(field) || UUID.test(value);
}

function rankOf(one: Field): number {
  if (VERSION_FIELD.test(one.field)) return 0;
  return isOpaque(one) ? 2 : 1;
}

/** Sorts fields for reading. Those of the same rank keep the order of the server. */
export function inReadingOrder<One extends Field>(fields: readonly One[]): One[] {
  return fields.toSorted((a, b) => rankOf(a) - rankOf(b));
}
