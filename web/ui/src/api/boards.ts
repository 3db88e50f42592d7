// Boards: named pages of saved queries.

import { get, send } from "./http";
import type { Schemas } from "./schema";

export type Board = Schemas["Board"];
export type Panel = Schemas["Panel"];

/** The version of a board that does not exist yet. */
export const NEW_BOARD = 0;

export async function boards(signal?: AbortSignal): Promise<Board[]> {
  return (await get("/api/v1/boards", {}, signal)).boards;
}

/** Fails with 409 unless `version` is the stored one. Without it, a stored board is replaced. */
export function saveBoard(name: string, panels: Panel[], version?: number): Promise<Board> {
  const body = version === undefined ? { panels } : { panels, version };
  return send("put", "/api/v1/boards/{name}", { name }, body);
}

export function renameBoard({ name: previous_name, ...board }: Board, name: string) {
  return send("put", "/api/v1/boards/{name}", { name }, { ...board, previous_name });
}

export async function deleteBoard(name: string): Promise<void> {
  await send("delete", "/api/v1/boards/{name}", { name });
}

/** The text of `q`, limited to the records of `within`. */
export async function combineQueries(q: string, within: string, signal?: AbortSignal) {
  return (await get("/api/v1/query/combined", { q, within }, signal)).query;
}
