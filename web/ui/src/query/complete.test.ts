import { describe, expect, it } from "vitest";
import { askedAt, fieldsFor, hasFewValues, textOfField } from "./complete";
import { undescribed, type Query } from "./described";

const field = (name: string, count: number, type = "string") => ({ name, type, count });

describe("while the next answer is under way", () => {
  const suggestions = ["set", "sort"].map(
    (label) => ({ label, text: `${label} `, kind: "step", help: "" }) as const,
  );
  const completion = {
    start: 4,
    typed: "s",
    field: false,
    condition: false,
    values_of: null,
    suggestions,
  };
  const known: Query = { ...undescribed("a | s"), caret: 5, completion };
  const labels = (text: string) =>
    askedAt(text, text.length, known)?.suggestions.map(({ label }) => label);

  it("the suggestions follow the word that is being typed", () => {
    expect(labels("a | s")).toEqual(["set", "sort"]);
    expect(labels("a | so")).toEqual(["sort"]);
  });

  it("there are none for another word", () => {
    expect(["a | s ", "b | s", "a"].map(labels)).toEqual([undefined, undefined, undefined]);
  });
});

describe("suggested fields", () => {
  const fields = [
    field("service.instance.id", 90),
    field("service", 80),
    field("http.request.method", 70),
    field("weird key", 60),
    field("re", 5),
    field("body", 9),
    field("trace_id", 9, "id"),
  ];

  it("fit from their beginning, then from a part of theirs, each by count", () => {
    expect(fieldsFor("SER", fields).map((one) => one.name)).toEqual([
      "service.instance.id",
      "service",
    ]);
    expect(fieldsFor("re", fields).map((one) => one.name)).toEqual(["http.request.method"]);
    expect(fieldsFor("weird", fields)).toEqual([]);
  });

  it("become text that the language reads", () => {
    expect([field("service", 1), field("duration", 1, "duration")].map(textOfField)).toEqual([
      "service:",
      "duration>",
    ]);
  });

  it("have values worth a list only where records share them", () => {
    const names = ["service", "trace_id", "unheard.of"];
    expect(names.map((name) => hasFewValues(name, fields))).toEqual([true, false, true]);
  });
});
