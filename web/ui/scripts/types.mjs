// Generates the types of the HTTP API from its OpenAPI description.

import { mkdirSync, writeFileSync } from "node:fs";
import openapiTS, { astToString } from "openapi-typescript";
import ts from "typescript";

const DESCRIPTION = new URL("../../openapi.json", import.meta.url);
const FOLDER = new URL("../.generated/", import.meta.url);

// JSON Schema cannot say that `parseJson` keeps the large integers of senders as bigints.
const VALUE = `export type Value =
  string | number | bigint | boolean | null | Value[] | { [key: string]: Value };`;

const types = await openapiTS(DESCRIPTION, {
  inject: VALUE,
  silent: true,
  transform: (_schema, { path }) =>
    path === "#/components/schemas/AnyValue"
      ? ts.factory.createTypeReferenceNode("Value")
      : undefined,
});
mkdirSync(FOLDER, { recursive: true });
writeFileSync(new URL("api.d.ts", FOLDER), astToString(types));
