// The calls between services.

import { serviceGraph } from "../api";
import { useAnswer } from "../scope/useAnswer";

export function useGraph(q: string) {
  return useAnswer("graph", q, serviceGraph);
}
