// The path below which a reverse proxy serves needle: that of `--external-url`.

const meta = globalThis.document?.querySelector<HTMLMetaElement>('meta[name="needle-base"]');

/** Without `/` at its end, so it is empty at the root of a host. The server writes it into the page. */
export const BASE = (meta?.content ?? "/").replace(/\/$/, "");

/** Whether `needle open --file` serves the page. Its path names its port (`src/cli/files/server.rs`). */
export const IS_OF_FILES = BASE === `/files-${globalThis.location?.port}`;

/** The whole address of a page or a route, for people and programs elsewhere. */
export const absolute = (path: string): string => location.origin + BASE + path;

/** A browser that has come without the proxy gets the same addresses. The server takes both. */
export function moveBelowBase(): void {
  const { pathname, search, hash } = location;
  if (pathname === BASE || pathname.startsWith(`${BASE}/`)) return;
  history.replaceState(history.state, "", BASE + pathname + search + hash);
}
