// Joins marks on an axis that are too close to be told apart.

export interface Cluster<Item> {
  /** The position of its first item. */
  x: number;
  items: Item[];
}

/** Clusters in the order of the axis, at least `gap` apart. */
export function clustersOf<Item>(
  items: readonly Item[],
  xOf: (item: Item) => number,
  gap: number,
): Cluster<Item>[] {
  const clusters: Cluster<Item>[] = [];
  for (const item of items.toSorted((a, b) => xOf(a) - xOf(b))) {
    const last = clusters.at(-1);
    if (last && xOf(item) - last.x < gap) last.items.push(item);
    else clusters.push({ x: xOf(item), items: [item] });
  }
  return clusters;
}
