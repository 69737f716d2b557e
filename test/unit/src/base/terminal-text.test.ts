import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { columnsOf, fitTable, fitText } from "../../../../src/base/terminal-text.ts";

describe("text on a terminal", () => {
  it("a pipe has no width, and a terminal without a size has 80 columns", () => {
    const streams = [{}, { isTTY: true, columns: 0 }, { isTTY: true, columns: 120 }];
    assert.deepEqual(streams.map(columnsOf), [null, 80, 120]);
  });

  it("an explanation keeps its column, or goes below its name", () => {
    const line = "  --endpoints   addresses of the members, with commas between them\n";
    assert.equal(fitText(line, null), line);
    assert.equal(
      fitText(line, 50),
      "  --endpoints   addresses of the members, with\n                commas between them\n",
    );
    assert.equal(
      fitText(line, 40),
      "  --endpoints\n      addresses of the members, with\n      commas between them\n",
    );
  });

  it("a paragraph is filled again, and short lines stay apart", () => {
    const text = `${"word ".repeat(21)}end\nof it.\nNext.`;
    assert.match(fitText(text, 80), /word end of it\.\nNext\.$/);
  });

  it("a table keeps its form while its cells can be broken between words", () => {
    assert.deepEqual(fitTable(["ID", "PEER URLS"], [["1", "aaaa,bbbb"]], 8, 1), [
      {
        head: [
          ["ID", "PEER"],
          ["", "URLS"],
        ],
        body: [
          ["1", "aaaa,"],
          ["", "bbbb"],
        ],
      },
    ]);
  });

  it("at any width a table fits and has every character of its rows", () => {
    const titles = ["NAME", "DB SIZE", "ERRORS", "IS LEADER", "URL"];
    const rows = ["a", "b", "c"].map((x) => [x, "1 k", "", "no", `h://${x.repeat(20)}`]);
    const letters = (cells: readonly (readonly string[])[]): string[] =>
      (cells.join("").match(/[a-z0-9:/]/g) ?? []).toSorted();
    for (let columns = 5; columns < 70; columns++) {
      const tables = fitTable(titles, rows, columns, 3).map(({ head, body }) => [...head, ...body]);
      for (const lines of tables) {
        const widths = (lines[0] ?? []).map((_, at) =>
          Math.max(...lines.map((line) => line[at]?.length ?? 0)),
        );
        assert.ok(widths.reduce((sum, width) => sum + 3 + width) <= columns, `${columns}`);
      }
      assert.deepEqual(letters(tables.flat()), letters(rows), `${columns}`);
    }
  });
});
