// What the address of a journey keeps.

export const JOURNEY_NAMES = [
  "tz",
  "sel",
  "view",
  "logs",
  "inferred",
  "corrected",
  "find",
  "zoom",
  "fold",
  "with",
] as const;

export type JourneyParams = { [Name in (typeof JOURNEY_NAMES)[number]]?: string };
