// Lets the queries of a page take as long as the server allows, after the reader has asked for it.

/** The server shortens it to its own maximum. */
const LONG_TIMEOUT = "1h";

/** The routes without the parameter `timeout`, which refuse it. */
const WITHOUT_TIMEOUT =
  /^\/api\/v1\/(admin|alerts|boards|cluster|query|saved-searches|session|status|ui-settings)\b/;

/** The address of the page that waits. Another page, query or range has the usual timeout. */
let waitingPage: string | null = null;

export function waitLonger(): void {
  waitingPage = location.href;
}

export function isWaitingLonger(): boolean {
  return waitingPage !== null && waitingPage === location.href;
}

/** Returns the parameter for a request to this route. */
export function timeoutOf(path: string): { timeout?: string } {
  return isWaitingLonger() && !WITHOUT_TIMEOUT.test(path) ? { timeout: LONG_TIMEOUT } : {};
}
