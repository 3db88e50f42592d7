// The HTTP API as the browser sees it: its types, and one function for each route.

export * from "./alerts";
export * from "./boards";
export * from "./errors";
export * from "./formats";
export * from "./http";
export * from "./journeys";
export { completenessOfPages, OR_PART } from "./partial";
export * from "./query";
export * from "./records";
export type { Schemas, Value } from "./schema";
export * from "./server";
export * from "./services";
export * from "./settings";
export * from "./statedCalls";
