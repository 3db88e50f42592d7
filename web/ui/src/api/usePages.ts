// An answer that comes in pages, each with the cursor of the next.

import { useInfiniteQuery, type UseInfiniteQueryOptions } from "@tanstack/react-query";
import type { ApiError } from ".";

type Cursor = string | undefined;
type Options<Page> = UseInfiniteQueryOptions<Page, ApiError, { pages: Page[] }, unknown[], Cursor>;

export function usePages<Page extends { next_cursor: string | null }>(
  options: Omit<Options<Page>, "initialPageParam" | "getNextPageParam">,
) {
  const getNextPageParam = (page: Page) => page.next_cursor ?? undefined;
  return useInfiniteQuery({ ...options, initialPageParam: undefined, getNextPageParam });
}
