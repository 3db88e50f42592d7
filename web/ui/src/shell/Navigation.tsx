// The links to the pages. A phone shows the first four, and the others in a menu.

import { Link } from "@tanstack/react-router";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { useNarrow } from "../design/useMedia";
import { useScope } from "../scope/ScopeProvider";
import { SavedSearches } from "./SavedMenu";

export const PAGES = [
  { to: "/overview", name: "Overview" },
  { to: "/explore", name: "Explore" },
  { to: "/services", name: "Services" },
  { to: "/errors", name: "Errors" },
  { to: "/boards", name: "Boards" },
  { to: "/alerts", name: "Alerts" },
  { to: "/live", name: "Live" },
  { to: "/sql", name: "SQL" },
] as const;

const PAGES_ON_PHONE = 4;

/** Other pages are about no time range. */
export function hasRange(path: string): boolean {
  return /^\/(overview|explore|services|targets|errors|boards)\b/.test(path);
}

export function Navigation({ path }: { path: string }) {
  const shown = useNarrow() ? PAGES_ON_PHONE : PAGES.length;
  const others = PAGES.slice(shown);
  const isInMenu = others.some((page) => path.startsWith(page.to));
  return (
    <nav aria-label="Pages" className="shell-pages">
      {PAGES.slice(0, shown).map((page) => (
        <PageLink key={page.to} page={page} className="shell-page" />
      ))}
      {others.length > 0 && (
        <Menu
          label="More pages and saved searches"
          className={`shell-page ${isInMenu ? "shell-page-current" : ""}`}
          button={
            <>
              More
              <Icon name="down" size={10} />
            </>
          }
        >
          {(close) => (
            <>
              <div className="border-b border-line p-1">
                {others.map((page) => (
                  <PageLink key={page.to} page={page} className="menu-item" onOpen={close} />
                ))}
              </div>
              <p className="px-3 pt-2 text-xs text-muted">Saved searches</p>
              <SavedSearches close={close} />
            </>
          )}
        </Menu>
      )}
    </nav>
  );
}

/** Whoever returns to a page after a while wants to see what is new. */
const STALE_MS = 30_000;

interface PageLinkProps {
  page: (typeof PAGES)[number];
  className: string;
  onOpen?: () => void;
}

function PageLink({ page: { to, name }, className, onOpen }: PageLinkProps) {
  const { search, asOf, refresh } = useScope();
  return (
    <Link
      to={to}
      search={hasRange(to) ? search : to === "/live" && search.q ? { q: search.q } : {}}
      className={className}
      activeOptions={{ includeSearch: false }}
      onClick={() => {
        if (Date.now() - asOf > STALE_MS) refresh();
        onOpen?.();
      }}
    >
      {name}
    </Link>
  );
}
