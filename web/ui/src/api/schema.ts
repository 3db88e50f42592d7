// Derives the parameters and the answer of each route from the OpenAPI description. `npm run types`
// generates the imported file from web/openapi.json.

import type { components, paths } from "../../.generated/api";

export type { Value } from "../../.generated/api";

/** The types of the API by name. */
export type Schemas = components["schemas"];

export type Method = "get" | "post" | "put" | "delete";

/** The routes that have a method. */
export type PathWith<M extends Method> = {
  [P in keyof paths]: paths[P][M] extends undefined ? never : P;
}[keyof paths];

type Operation<M extends Method, P extends keyof paths> = NonNullable<paths[P][M]>;

/** A part of a request that a route does not have. */
type OrEmpty<T> = [NonNullable<T>] extends [never] ? unknown : NonNullable<T>;

/** An optional parameter may also be undefined. */
type Loose<T> = { [K in keyof T]: T[K] | (object extends Pick<T, K> ? undefined : never) };

/** The parameters in the path and in the query string of a route. */
export type ParametersOf<M extends Method, P extends keyof paths> = Loose<
  OrEmpty<Operation<M, P>["parameters"]["path"]> & OrEmpty<Operation<M, P>["parameters"]["query"]>
>;

type JsonOf<T> = T extends { content: { "application/json": infer Json } } ? Json : never;

export type BodyOf<M extends Method, P extends keyof paths> = JsonOf<
  Operation<M, P>["requestBody"]
>;

export type AnswerOf<M extends Method, P extends keyof paths> = JsonOf<
  Operation<M, P>["responses"] extends { 200: infer Answer } ? Answer : never
>;
