// From what was typed to the journey that was meant. Only ids that have records are offered.

import { count, idsByPrefix, idsInQuery, type Times } from "../api";
import { condition } from "../query/edit";
import { beginningOfId, isRandomId } from "./recognise";

export interface IdChoice {
  id: string;
  /** What tells it from the others. */
  about: string;
}

/** An id to open at once, several to choose from, or none: then the text is a query. */
export type Meant = { open: string } | { choose: IdChoice[]; more: boolean } | null;

const CHOICES_MAX = 10;

export async function meantId(text: string, times: Times): Promise<Meant> {
  const typed = text.trim();
  if (typed === "") return null;
  const { ids, tokens } = await idsInQuery(typed);
  const isQuery = tokens.some(({ kind }) => kind === "field" || kind === "pipe");
  // The header of AWS X-Ray has the form of a condition.
  if (isQuery && !/^Root=\S+$/.test(typed)) return null;
  // Among other words, one that only happens to be an id, too, is a word.
  const meant = (ids ?? []).filter(({ certain }) => certain || tokens.length === 1);
  const known = meant.filter(({ carried }) => carried);
  if (known.length > 1) {
    const choose = known.slice(0, CHOICES_MAX).map(async ({ id }) => ({
      id,
      about: records((await count({ q: condition("id", id) })).count),
    }));
    return { choose: await Promise.all(choose), more: known.length > CHOICES_MAX };
  }
  if (known[0]) return { open: known[0].id };
  const begun = beginningOfId(typed) === null ? null : await byBeginning(typed, times);
  return begun ?? (meant[0] ? { open: meant[0].id } : null);
}

const records = (n: number) => `${n.toLocaleString("en")} ${n === 1 ? "record" : "records"}`;

async function byBeginning(prefix: string, times: Times): Promise<Meant> {
  const answer = await idsByPrefix({ prefix, ...times });
  const { more } = answer;
  // A number may be an order's, and the beginning of every id of a day.
  const ids = /^\d+$/.test(prefix) ? answer.ids.filter(({ id }) => isRandomId(id)) : answer.ids;
  const [only] = ids;
  if (!only) return null;
  if (ids.length === 1) return { open: only.id };
  return {
    choose: ids.map((one) => ({ id: one.id, about: `${one.kind} · ${one.service}` })),
    more,
  };
}
