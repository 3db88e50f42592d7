import { describe, expect, it } from "vitest";
import { undescribed, type Query } from "./described";
import {
  addCondition,
  allOf,
  canFilter,
  condition,
  hasConditionOn,
  narrowable,
  removeTerm,
  replaceTerm,
  selectionOf,
  shellQuote,
  withValues,
} from "./edit";

/** A query as the server describes it, from its clauses. Each of their terms is one word. */
function described(parts: string[], table = "", more: Partial<Query> = {}): Query {
  let start = 0;
  const clauses = parts.flatMap((part, i) => {
    const words = [...part.matchAll(/\S+/g)].slice(i === 0 ? 0 : 2);
    const terms = words
      .filter(([word]) => word !== "OR" && word !== "AND")
      .map(({ 0: word, index }) => {
        const [, sign, field = null, value = null] = /^(-?)(\w+):(\w+)$/.exec(word) ?? [];
        const from = start + index;
        return { start: from, end: from + word.length, negated: sign === "-", field, value };
      });
    const clause = { start, end: start + part.length, has_or: part.includes(" OR "), terms };
    start += part.length;
    return i === 0 || part.startsWith("| where") ? [clause] : [];
  });
  const filter_end = parts[0]?.length ?? 0;
  const query = undescribed(parts.join("") + table);
  return { ...query, clauses, filter_end, records_end: start, ...more };
}

describe("a condition", () => {
  it.each([
    ["service", "checkout", false, "service:checkout"],
    ["service", "check out", false, 'service:"check out"'],
    ["body", 'say "hi" \\ bye', false, 'body:"say \\"hi\\" \\\\ bye"'],
    ["level", "error", true, "-level:error"],
    ["url.path", "/api/*", false, 'url.path:"/api/*"'],
    ["note", "OR", false, 'note:"OR"'],
    ["price", "$total", false, 'price:"$total"'],
    ["empty", "", false, 'empty:""'],
  ])("%s = %s", (field, value, negated, expected) =>
    expect(condition(field, value, negated)).toBe(expected),
  );

  it("is offered only for names that the language can say", () => {
    expect(canFilter("http.response.status_code")).toBe(true);
    expect(canFilter("weird key")).toBe(false);
    expect(canFilter('a"b')).toBe(false);
    expect(condition("weird key", "x", true)).toBe('-"weird key":x');
  });
});

describe("an added condition", () => {
  it("goes into the filter, with brackets around an OR", () => {
    expect(addCondition(described([""]), "a:b")).toBe("a:b");
    expect(addCondition(described(["  Timeout   x "]), "a:b")).toBe("Timeout   x a:b");
    expect(addCondition(described(["a OR b "], "| count()"), "c:d")).toBe("(a OR b) c:d | count()");
    const related = described(["a ", "| where journey(b)"]);
    expect(addCondition(related, "c:d")).toBe("a c:d | where journey(b)");
  });

  it("comes after the step that makes its field", () => {
    const query = described(["a ", "| set n = 1 "], "| count()", { fields: ["n"] });
    expect(addCondition(query, "-n:1")).toBe("a | set n = 1 | where -n:1 | count()");
    expect(addCondition(query, "c:d")).toBe("a c:d | set n = 1 | count()");
  });

  it("comes after steps that choose among the records, in a last where without an OR", () => {
    const after = (...steps: string[]) =>
      addCondition(described(["", ...steps], "", { filter_takes_conditions: false }), "c:d");
    expect(after("| limit 5")).toBe("| limit 5 | where c:d");
    expect(after("| limit 5 ", "| where a")).toBe("| limit 5 | where a c:d");
    expect(after("| limit 5 ", "| where a OR b")).toBe("| limit 5 | where a OR b | where c:d");
  });
});

describe("a term", () => {
  const without = (query: Query, field: string) => {
    const term = selectionOf(query, field)?.term;
    return term && removeTerm(query, term);
  };

  it("is removed with its AND, and with a where that has no other", () => {
    const query = described(["a:1 AND x AND b:1 ", "| where c:1 "], "| count()");
    expect(without(query, "a")).toBe("x AND b:1 | where c:1 | count()");
    expect(without(query, "b")).toBe("a:1 AND x | where c:1 | count()");
    expect(without(query, "c")).toBe("a:1 AND x AND b:1 | count()");
    expect(without(described(["a:1"]), "a")).toBe("");
  });

  it("is not required if it is negated or beside an OR", () => {
    expect(without(described(["-a:1"]), "a")).toBeUndefined();
    expect(without(described(["x OR a:1"]), "a")).toBeUndefined();
  });

  it("is replaced in its place", () => {
    const query = described(["x a:1 y"]);
    const term = selectionOf(query, "a")?.term;
    expect(term && replaceTerm(query, term, "-a:1")).toBe("x -a:1 y");
    expect([hasConditionOn(query, ["a"]), hasConditionOn(query, ["x"])]).toEqual([true, false]);
  });
});

describe("the values of a field", () => {
  /** `a:(x OR ...)` with the tokens of its values. */
  const listed = (...literals: string[]): Query => {
    const query = undescribed(`a:(${literals.join(" OR ")})`);
    const tokens = literals.map((one) => {
      const start = query.text.indexOf(one, 3);
      return { start, end: start + one.length, kind: "value" as const };
    });
    const whole = { start: 0, end: query.text.length };
    const terms = [{ ...whole, negated: false, field: "a", value: null }];
    return { ...query, tokens, clauses: [{ ...whole, has_or: false, terms }] };
  };

  it("are added to one term, and the last one takes it away", () => {
    expect(withValues(described(["x"]), "a", ["1"])).toBe("x a:1");
    expect(withValues(described(["a:1 x"]), "a", ["1", "b c"])).toBe('a:(1 OR "b c") x');
    expect(withValues(listed("1", "2"), "a", ["2"])).toBe("a:2");
    expect(withValues(described(["a:1 x"]), "a", [])).toBe("x");
  });

  it("are read only from a list that means exactly them", () => {
    expect(selectionOf(listed("1", '"b \\"c"'), "a")?.values).toEqual(["1", 'b "c']);
    expect(selectionOf(listed("1", "b*"), "a")).toBeUndefined();
  });
});

it("joins conditions so that all hold", () => {
  expect(allOf(narrowable(described(["a OR b"])), "", undefined, "c")).toBe("(a OR b) c");
  const sorted = narrowable(described(["a ", "| sort n "], "| count()"));
  expect([allOf(sorted), allOf(sorted, "c")]).toEqual([sorted, "a | sort n | where c"]);
});

it("quotes for a shell", () => {
  expect(shellQuote("level:error")).toBe("level:error");
  expect(shellQuote(`it's $HOME`)).toBe(`'it'\\''s $HOME'`);
});
