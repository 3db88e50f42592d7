// Gives all parts of a page the same colours of services.

import { createContext, useContext } from "react";
import { serviceSlot, slotColor, type SlotOf } from "./color";

export const ServiceColors = createContext<SlotOf>(serviceSlot);

/** Returns the function from the name of a service to its CSS colour. */
export function useServiceColor(): (name: string) => string {
  const slotOf = useContext(ServiceColors);
  return (name) => slotColor(slotOf(name));
}
