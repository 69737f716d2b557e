import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { DISK_ROW } from "./bars.ts";
import { PAGES, withWorstRows } from "./page-blocks.ts";
import { describeWorstRows } from "./worst-row.ts";

it("the README names the worst rows of the present tables", () => {
  const [performance, readme] = PAGES.map((path) => readFileSync(path, "utf8"));
  assert.ok(readme.includes(describeWorstRows(performance)), describeWorstRows(performance));
  assert.equal(withWorstRows(readme, performance), readme);
});

it("the worst row is the highest ratio of times or the lowest ratio of rates, in any table", () => {
  const page = (rate: string): string => `
| load | p99, ms | CPU, % |
| --- | ---: | ---: |
| 50 writes a second | 3,000 / 1,500 | 90 / 1 |
| 500 writes a second | 1 / - |  |

| store | restore, s |
| --- | ---: |
| small keys | 9 / 3 |

| per second | ratio |
| --- | ---: |
| import | ${rate} |
| ${DISK_ROW} | 0.01 |
`;
  assert.match(
    describeWorstRows(page("0.50")),
    /3\.0 times .* \(small keys: restore\)\.\n.* 2\.0 times .* \(50 writes a second: p99\)/,
  );
  assert.match(describeWorstRows(page("0.25")), /4\.0 times .* \(import: ratio\)/);
});
