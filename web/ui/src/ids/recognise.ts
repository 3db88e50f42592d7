// Reads and shortens parts of ids. Whether a text is an id is for the server to say.

const HEX_32 = /^[0-9a-f]{32}$/i;
const HEX_16 = /^[0-9a-f]{16}$/i;
const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

/**
 * The beginning of an id, as people read it out or as this UI shortens it: 98e252f4…9f15. One UUID
 * in 43 begins with eight decimal digits.
 */
export function beginningOfId(text: string): string | null {
  const typed = text.trim();
  const begins = /^([0-9a-f][0-9a-f-]{7,})(?:(?:…|\.{3})([0-9a-f]+))?$/i.test(typed);
  // A word without a digit is a word, and a date is a date.
  return begins && /\d/.test(typed) && !/^\d{4}-\d{2}-\d{2}$/.test(typed) ? typed : null;
}

/** Whether an id is one of those that are drawn at random, not counted up. */
export const isRandomId = (id: string) => [HEX_32, HEX_16, UUID].some((form) => form.test(id));

/** 4bf92f35…4736 */
export function shortenId(id: string): string {
  return id.length <= 14 ? id : `${id.slice(0, 8)}…${id.slice(-4)}`;
}
