// How the log lines of each source are read.

import { get, send } from "./http";
import type { Schemas } from "./schema";

export type FormatsAnswer = Schemas["FormatsAnswer"];
export type SourceFormat = Schemas["SourceFormat"];
export type FormatPreview = Schemas["FormatPreview"];

export function lineFormats(signal?: AbortSignal): Promise<FormatsAnswer> {
  return get("/api/v1/formats", {}, signal);
}

/** Each table replaces the saved one for the same service and file. */
export function saveLineFormats(settings: string): Promise<FormatsAnswer> {
  return send("put", "/api/v1/formats", {}, { settings });
}

export function previewLineFormats(
  { service, file }: SourceFormat,
  settings: string,
  signal: AbortSignal,
): Promise<FormatPreview> {
  return send("post", "/api/v1/formats/preview", {}, { service, file, settings }, signal);
}
