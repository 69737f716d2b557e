/** `quorate ctl` formats and parses text like Go. */
import assert from "node:assert/strict";
import { isUtf8 } from "node:buffer";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { CompareResult, CompareTarget } from "../../../../../src/api/gen/kv.ts";
import { hex16 } from "../../../../../src/base/hex.ts";
import { durationText } from "../../../../../src/base/time-text.ts";
import { bytesOfWord, wordOf } from "../../../../../src/base/words.ts";
import { findCommand } from "../../../../../src/process/command.ts";
import * as flag from "../../../../../src/process/flag.ts";
import { GLOBAL_FLAGS } from "../../../../../node/cli/ctl/globals.ts";
import { CtlError } from "../../../../../node/cli/ctl/exit.ts";
import { parseLine } from "../../../../../node/cli/ctl/flags.ts";
import { messageJson } from "../../../../../node/cli/ctl/go-json.ts";
import {
  parseInt64,
  parseUint64,
  quote,
  splitLine,
  unquote,
} from "../../../../../node/cli/ctl/go-text.ts";
import { sizeText } from "../../../../../node/cli/base/size-text.ts";
import { drawTable } from "../../../../../node/cli/base/table.ts";
import { parseCompare } from "../../../../../node/cli/ctl/txn.ts";

describe("quote and unquote", () => {
  it("escape as Go's %q does, and back", () => {
    const cases: [Uint8Array, string][] = [
      [Buffer.from("plain é 漢 😀"), '"plain é 漢 😀"'],
      [
        Buffer.from('say "hi" \\ \t\n\r\x07\x08\x0b\x0c'),
        String.raw`"say \"hi\" \\ \t\n\r\a\b\v\f"`,
      ],
      [Buffer.of(0, 1, 0x7f, 0xff, 0xc3), String.raw`"\x00\x01\x7f\xff\xc3"`],
      [Buffer.from("\u200b\u00a0\u{e0001}"), String.raw`"\u200b\u00a0\U000e0001"`],
    ];
    for (const [bytes, text] of cases) {
      assert.equal(quote(bytes), text);
      assert.deepEqual(unquote(text), Buffer.from(bytes));
    }
    assert.deepEqual(unquote("`raw \\n`"), Buffer.from("raw \\n"));
    assert.deepEqual(unquote(String.raw`"\101"`), Buffer.from("A"));
    for (const bad of ['"open', "bare", String.raw`"\q"`, ""]) assert.equal(unquote(bad), null);
    for (const escape of ["400", "ud800", "U00110000", "UFFFFFFFF"])
      assert.equal(unquote(`"\\${escape}"`), null, escape);
  });

  it("keep any bytes, and tell UTF-8 from other bytes as Node does", () => {
    // The bytes at which the rules of UTF-8 change.
    const edges = [
      0, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc1, 0xc2, 0xe0, 0xed, 0xf0, 0xf4, 0xf8,
    ];
    const part = fc.oneof(
      fc.array(fc.constantFrom(...edges), { maxLength: 4 }).map((bytes) => Buffer.from(bytes)),
      fc.string({ unit: "binary", maxLength: 3 }).map((text) => Buffer.from(text)),
    );
    const property = fc.property(fc.array(part, { maxLength: 3 }), (parts) => {
      const bytes = Buffer.concat(parts);
      assert.deepEqual(unquote(quote(bytes)), bytes);
      assert.deepEqual(bytesOfWord(wordOf(bytes)), bytes);
      assert.equal(wordOf(bytes).isWellFormed(), isUtf8(bytes));
    });
    fc.assert(property, { numRuns: 5_000, seed: 1 });
  });

  it("split a line into words, including quoted ones and bytes that are not UTF-8", () => {
    assert.deepEqual(splitLine(`put "a b" 'c "d"' e=f`), ["put", "a b", 'c "d"', "e=f"]);
    assert.deepEqual(splitLine("put price 5\u00a0€"), ["put", "price", "5\u00a0€"]);
    const [, word = ""] = splitLine(String.raw`put "\x00\xff\xc3\xa9"`);
    assert.deepEqual(bytesOfWord(word), Buffer.of(0, 0xff, 0xc3, 0xa9));
  });
});

describe("numbers, times and sizes", () => {
  it("are parsed like strconv does", () => {
    assert.equal(parseInt64("-ff", 16), -255n);
    assert.equal(parseUint64("ffffffffffffffff", 16), 2n ** 64n - 1n);
    for (const bad of ["", "x", "1.5", "0x1"]) {
      assert.throws(() => parseInt64(bad, 10), {
        message: `strconv.ParseInt: parsing ${quote(bad)}: invalid syntax`,
      });
    }
    assert.throws(() => parseInt64("9223372036854775808", 10), {
      message: 'strconv.ParseInt: parsing "9223372036854775808": value out of range',
    });
    assert.throws(() => parseUint64("-1", 10), /invalid syntax/);
  });

  it("are printed like in Go", () => {
    assert.equal(durationText(-60_000.000_001), "-1m0.000000001s");
    assert.deepEqual([0, 0.000_5, 0.012_34, 3.829_767, 1500, 61_000, 3_723_500].map(durationText), [
      "0s",
      "500ns",
      "12.34µs",
      "3.829767ms",
      "1.5s",
      "1m1s",
      "1h2m3.5s",
    ]);
    assert.deepEqual([0, 9, 10, 999, 1000, 20_480, 2_147_483_648].map(sizeText), [
      "0 B",
      "9 B",
      "10 B",
      "999 B",
      "1.0 kB",
      "20 kB",
      "2.1 GB",
    ]);
    assert.deepEqual([1n, -5n].map(hex16), ["0000000000000001", "-000000000000005"]);
  });

  it("a table has centered headings and right-aligned cells", () => {
    assert.equal(
      drawTable(["id", "is_learner"], [["abcdef", "true"]]),
      "┌────────┬────────────┐\n│   ID   │ IS LEARNER │\n├────────┼────────────┤\n" +
        "│ abcdef │       true │\n└────────┴────────────┘\n",
    );
    assert.equal(drawTable(["id"], []), "┌────┐\n│ ID │\n└────┘\n");
  });

  it("messages are JSON without zero values, and each oneof is a field", () => {
    const header = { clusterId: 2n ** 63n, memberId: 0n, revision: 7, raftTerm: 2 };
    const put = { header: { ...header, clusterId: 0n, raftTerm: 0 }, prevKv: null };
    const answer = {
      header,
      succeeded: true,
      responses: [{ response: { kind: "responsePut", value: put } }],
    };
    assert.equal(
      messageJson("TxnResponse", answer),
      '{"header":{"cluster_id":9223372036854775808,"revision":7,"raft_term":2},"succeeded":true,' +
        '"responses":[{"Response":{"response_put":{"header":{"revision":7}}}}]}',
    );
    const member = { id: 1n, name: "<a&b>", peerUrls: ["x"], clientUrls: [], isLearner: false };
    assert.equal(
      messageJson("Member", member),
      '{"ID":1,"name":"\\u003ca\\u0026b\\u003e","peerURLs":["x"]}',
    );
  });
});

describe("parseCompare", () => {
  it("reads each target, short and long", () => {
    const { key, result, target, targetUnion } = parseCompare('mod("k\\x00") > "12"');
    assert.deepEqual(
      [String(key), result, target],
      ["k\0", CompareResult.greater, CompareTarget.mod],
    );
    assert.deepEqual(targetUnion, { kind: "modRevision", value: 12 });
    assert.deepEqual(parseCompare('lease("k") = "1f"').targetUnion, { kind: "lease", value: 31n });
    assert.deepEqual(parseCompare('val("k") != "v"').targetUnion, {
      kind: "value",
      value: Buffer.from("v"),
    });
  });

  it("rejects an invalid comparison with exit code 3", () => {
    for (const bad of [
      "x",
      'mod("k") ~ "1"',
      'mod("k") constructor "1"',
      'mod("k") = "x"',
      'size("k") = "1"',
      'mod(k) = "1"',
    ]) {
      assert.throws(
        () => parseCompare(bad),
        (error) => error instanceof CtlError && error.code === 3,
        bad,
      );
    }
  });
});

describe("parseLine", () => {
  const known = { ...GLOBAL_FLAGS, limit: flag.integer(5, ""), prefix: flag.boolean(false, "") };

  it("accepts flags in every spelling and between arguments, up to `--`", () => {
    const words = ["k", "--limit", "3", "-wjson", "--prefix=false", "--", "--limit=9"];
    const { flags, args, argsBeforeDashes } = parseLine(known, words);
    assert.deepEqual([args, argsBeforeDashes], [["k", "--limit=9"], 1]);
    assert.deepEqual([flags.limit, flags["write-out"], flags.prefix], [3, "json", false]);
    const usual = parseLine(known, ["-w", "table", "--prefix", "--endpoints=x, y"]).flags;
    assert.deepEqual([usual["write-out"], usual.prefix], ["table", true]);
    assert.deepEqual([usual.endpoints, usual.limit, usual["dial-timeout"]], [["x", "y"], 5, 2000]);
  });

  it("rejects unknown flags and invalid values with the messages of etcdctl", () => {
    const refused: [string[], string][] = [
      [["--bogus"], "unknown flag: --bogus\nAdd --help to list the flags."],
      [["-z"], "unknown shorthand flag: 'z' in -z\nAdd --help to list the flags."],
      [["--endpoint=a"], "unknown flag: --endpoint\nDid you mean --endpoints?"],
      [["--limit"], "flag needs an argument: --limit"],
      [
        ["-w=x", "--limit=q"],
        'invalid argument "q" for "--limit" flag: strconv.ParseInt: parsing "q": invalid syntax',
      ],
      [
        ["--dial-timeout=5"],
        'invalid argument "5" for "--dial-timeout" flag: time: missing unit in duration "5"',
      ],
    ];
    for (const [words, message] of refused)
      assert.throws(() => parseLine(known, words), { message, code: 1 });
  });

  it("says what a value must be if Go would have read it", () => {
    const table = { by: flag.choice(["size"], "size", ""), top: flag.integer(1, "", { min: 0 }) };
    assert.throws(() => parseLine(table, ["--by=x"]), /"--by" flag: must be one of: size$/);
    assert.throws(() => parseLine(table, ["--top=-1"]), /"--top" flag: must be at least 0$/);
  });

  it("finds the command after flags with values", () => {
    const args = ["-w", "json", "--prefix", "get", "k", "-w", "x"];
    const { word, rest } = findCommand({ commands: [], globals: known }, args);
    assert.deepEqual([word, rest], ["get", ["-w", "json", "--prefix", "k", "-w", "x"]]);
  });
});
