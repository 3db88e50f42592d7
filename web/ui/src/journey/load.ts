// Loads a journey: a small one page by page, the first of them drawn while the rest is on its way;
// of a large one its skeleton, and the records of a node when they are asked for.

import { journey, skeleton, type Journey, type JourneyHead, type JourneyNode } from "../api";
import { parseInstant } from "../time/instant";
import { firstPage, type LoadParameters } from "./ahead";
import { buildModel, buildOutlineOfPage, type JourneyModel } from "./model";
import { buildSkeleton } from "./skeleton";

const PAGE_NODES = 10_000;
/** From here on records stay on the server until somebody looks at them. */
const LARGE_NODES = 5_000;

export interface LoadedJourney {
  /** What the latest answer says of the whole. */
  /** Only the head of a skeleton has a snapshot. */
  head: JourneyHead & { snapshot?: string };
  model: JourneyModel;
  finished: boolean;
}

/** Yields after every answer that changes the picture; each yield holds all nodes so far. */
export async function* loadJourney(
  p: LoadParameters,
  signal: AbortSignal,
): AsyncGenerator<LoadedJourney> {
  const first = await firstPage(p, signal);
  if ((first.nodes_total ?? 0) > LARGE_NODES) {
    yield {
      head: headOf(first),
      model: buildOutlineOfPage(first.nodes, originOf(first)),
      finished: false,
    };
    const whole = await skeleton(p, signal);
    yield { head: withMentions(headOf(whole), first), model: buildSkeleton(whole), finished: true };
  } else yield* loadPages(p, first, signal);
}

async function* loadPages(
  p: LoadParameters,
  first: Journey,
  signal: AbortSignal,
): AsyncGenerator<LoadedJourney> {
  const nodes: JourneyNode[] = [];
  let page = first;
  for (;;) {
    for (const node of page.nodes) addNode(nodes, node);
    // A server that hands out a cursor without nodes would have us ask for ever.
    const cursor = page.nodes.length === 0 ? undefined : (page.next_cursor ?? undefined);
    yield {
      head: withMentions(headOf(page), first),
      model: buildModel(nodes.slice(), originOf(page)),
      finished: cursor === undefined,
    };
    if (cursor === undefined) return;
    const { completeness } = page;
    page = await journey({ ...p, cursor, limit: PAGE_NODES }, signal);
    // What an earlier page lacks is still missing.
    if (completeness.state === "partial" && page.completeness.state !== "partial")
      page = { ...page, completeness };
  }
}

/** A node with very many logs goes on, as the first node, on the next page. */
function addNode(nodes: JourneyNode[], node: JourneyNode): void {
  const last = nodes.at(-1);
  if (last?.node_id === node.node_id)
    nodes[nodes.length - 1] = { ...last, logs: [...(last.logs ?? []), ...(node.logs ?? [])] };
  else nodes.push(node);
}

function originOf(head: JourneyHead) {
  return parseInstant(head.start) ?? { seconds: 0, nanos: 0 };
}

/** Only the first page has the mentions. */
function withMentions(head: JourneyHead, { mentions }: Journey): JourneyHead {
  return mentions ? { ...head, mentions } : head;
}

/** Without the nodes, which would be kept as long as the head. */
function headOf(answer: JourneyHead): JourneyHead {
  const {
    nodes: _nodes,
    columns: _columns,
    critical: _critical,
    ...head
  } = answer as JourneyHead & { nodes?: unknown; columns?: unknown; critical?: unknown };
  return head;
}

/**
 * Nodes fetched at a time: who reads one often reads its neighbours. Where they have very many
 * logs, one by one.
 */
const NEIGHBOURS = 16;
const NEIGHBOURS_LOGS_MAX = 1_000;
const PAGES_KEPT = 24;
/** Further logs of a node are not loaded. The panel says how many it has. */
const NODE_LOGS_MAX = 20_000;

/** One node of a large journey with its records; the latest pages are kept. */
export class NodeSource {
  private readonly pages = new Map<string, Promise<Journey>>();

  private readonly p: LoadParameters;

  /** What follows the place in a cursor, so that every server answers from the same tree. */
  private readonly suffix: string;

  constructor(p: LoadParameters, snapshot?: string) {
    this.p = p;
    this.suffix = snapshot === undefined ? "" : `.0.${snapshot}`;
  }

  async node(model: JourneyModel, place: number): Promise<JourneyNode> {
    const first = place - (place % NEIGHBOURS);
    const logs = model.logsTotal
      .subarray(first, first + NEIGHBOURS)
      .reduce((sum, count) => sum + count, 0);
    const id = model.ids[place];
    const isWanted = (node: JourneyNode) => node.node_id === id;
    const near = logs <= NEIGHBOURS_LOGS_MAX ? await this.page(first, NEIGHBOURS) : undefined;
    // A page of large records ends early.
    const isBehind = !near || (near.nodes.length < NEIGHBOURS && !near.nodes.some(isWanted));
    const page = isBehind ? await this.page(place, 1) : near;
    const found = page.nodes.find(isWanted);
    if (found) return page.nodes.at(-1) === found ? this.withLaterLogs(found, page) : found;
    this.pages.clear();
    throw new Error("The journey has changed since it was loaded: load it again.");
  }

  /** Adds the logs of the last node of a page that are on the next pages. */
  private async withLaterLogs(node: JourneyNode, page: Journey): Promise<JourneyNode> {
    const nodes = [node];
    const wanted = Math.min(node.logs_total ?? 0, NODE_LOGS_MAX);
    let cursor = page.next_cursor;
    while (cursor && (nodes[0]?.logs?.length ?? 0) < wanted) {
      const next = await this.pageAt(cursor, 1);
      const [same] = next.nodes;
      if (same?.node_id !== node.node_id) break;
      addNode(nodes, same);
      cursor = next.next_cursor;
    }
    return nodes[0] ?? node;
  }

  private page(first: number, limit: number): Promise<Journey> {
    return this.pageAt(`n${first}${this.suffix}`, limit);
  }

  private pageAt(cursor: string, limit: number): Promise<Journey> {
    const key = `${cursor} ${limit}`;
    const known = this.pages.get(key);
    if (known) return known;
    const asked = journey({ ...this.p, cursor, limit });
    asked.catch(() => this.pages.delete(key));
    this.pages.set(key, asked);
    for (const oldest of this.pages.keys()) {
      if (this.pages.size <= PAGES_KEPT) break;
      this.pages.delete(oldest);
    }
    return asked;
  }
}
