// Validates JSON against the schemas of an OpenAPI 3.1 description, which are JSON Schema 2020-12.
// A field that no schema declares is an error.

import Ajv from "ajv/dist/2020.js";
import addFormats from "ajv-formats";

const COMPOSITIONS = ["allOf", "oneOf", "anyOf"];

/** Returns a function that lists what is wrong with a value of a schema of `description`. */
export function validatorOf(description) {
  const { schemas } = description.components;
  const nameOf = (reference) => reference.split("/").pop();
  const allowsAnything = (schema) =>
    schema.$ref
      ? allowsAnything(schemas[nameOf(schema.$ref)])
      : ["type", ...COMPOSITIONS].every((key) => !(key in schema));

  // A part of a composition stays open, because the other parts declare further fields.
  const open = (schema) => {
    const copy = { ...schema };
    if (copy.$ref) copy.$ref = `api#/$defs/${nameOf(copy.$ref)}`;
    for (const key of COMPOSITIONS) if (copy[key]) copy[key] = copy[key].map(open);
    for (const key of ["items", "additionalProperties"]) {
      if (copy[key] instanceof Object) copy[key] = closed(copy[key]);
    }
    if (copy.properties) copy.properties = mapValues(copy.properties, closed);
    return copy;
  };
  const closed = (schema) =>
    allowsAnything(schema) ? {} : { ...open(schema), unevaluatedProperties: false };

  const ajv = new Ajv({ allErrors: true, strictTypes: false, keywords: ["example"] });
  addFormats(ajv);
  ajv.addSchema({ $id: "api", $defs: mapValues(schemas, open) });
  const compiled = new Map();
  return (schema, value) => {
    const key = JSON.stringify(schema);
    if (!compiled.has(key)) compiled.set(key, ajv.compile(closed(schema)));
    const validate = compiled.get(key);
    if (validate(value)) return [];
    return validate.errors.map(
      ({ instancePath, message, params }) => `${instancePath} ${message} ${JSON.stringify(params)}`,
    );
  };
}

function mapValues(object, change) {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value)]));
}
