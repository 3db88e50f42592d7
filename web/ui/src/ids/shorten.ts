/** 4bf92f35…4736. The search box finds an id in this form, too. */
export function shortenId(id: string): string {
  return id.length <= 14 ? id : `${id.slice(0, 8)}…${id.slice(-4)}`;
}
