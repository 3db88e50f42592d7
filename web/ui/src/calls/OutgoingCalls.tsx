// Lists the statements, routes, queues and models that a service calls.

import { Failure } from "../design/Notice";
import { CallPanels } from "./CallPanels";
import { useCalls } from "./useCalls";

export function OutgoingCalls({ q }: { q: string }) {
  const { data, error, refetch } = useCalls(q);
  if (data) return <CallPanels answer={data} peer="target" />;
  return error ? <Failure error={error} retry={() => void refetch()} /> : <div aria-busy="true" />;
}
