// Tells Back and Forward from a new visit.

/** The router gives each entry of the history a state of its own. */
const currentEntry = () => JSON.stringify(history.state);

let returnedTo: string | undefined;
window.addEventListener("popstate", () => (returnedTo = currentEntry()), { capture: true });

/** Returns whether the reader has come to this address by Back or Forward. */
export function isReturning(): boolean {
  return returnedTo === currentEntry();
}
