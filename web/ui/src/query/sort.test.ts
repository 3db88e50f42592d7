import { expect, it } from "vitest";
import { undescribed } from "./described";
import { sortOf, withSort } from "./sort";

function described(records: string, table = "") {
  const sorted = records.includes("| sort");
  return { ...undescribed(records + table), records_end: records.length, sorted };
}

it.each([
  ["", "", "| sort -ms"],
  ["slow | sort service", "", "slow | sort -ms"],
  ['slow | sort -"a | b" ', "| count()", "slow | sort -ms | count()"],
  ["slow | sort a, b", "", "slow | sort a, b | sort -ms"],
  ["slow | sort a | limit 5", "", "slow | sort a | limit 5 | sort -ms"],
])("a heading sorts %j", (records, table, expected) => {
  expect(withSort(described(records, table), { field: "ms", desc: true })).toBe(expected);
});

it.each(["ms", "user-agent", 'say "hi"'])("the order by %j is read back and removed", (field) => {
  const query = described(withSort(described("slow"), { field, desc: false }));
  expect(sortOf(query)).toEqual({ field, desc: false });
  expect(withSort(query, null)).toBe("slow");
});
