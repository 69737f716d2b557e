/** The syntax of `--prefix-limits`. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { readYaml } from "../../../../../node/base/config/config-file.ts";

function limitsOf(text: string): unknown[] {
  const { prefixLimits } = loadConfig([`--prefix-limits=${text}`], {});
  return prefixLimits.map(({ prefix, limitBytes }) => [prefix, limitBytes]);
}

describe("--prefix-limits", () => {
  it("takes sizes in bytes, and in the units of Kubernetes and of usage", () => {
    assert.deepEqual(limitsOf(""), []);
    assert.deepEqual(limitsOf("/a/=100, /b/=1.5Ki,/c=d/=2 MiB,/e/=3GB,é=4k"), [
      ["/a/", 100],
      ["/b/", 1_536],
      ["/c=d/", 2 * 2 ** 20],
      ["/e/", 3e9],
      ["\xc3\xa9", 4_000],
    ]);
  });

  it("reads limits that are separated by line ends, spaces, or semicolons", () => {
    for (const between of ["\n", "\r\n", " ", ";", " ; "])
      assert.deepEqual(limitsOf(["/a b/=10 KiB", "/b/=2000", "K/=1k", ""].join(between)), [
        ["/a b/", 10_240],
        ["/b/", 2_000],
        ["K/", 1_000],
      ]);
  });

  it("keeps a prefix whole that only looks like a tiny limit and another one", () => {
    assert.deepEqual(limitsOf("/q/shard=5;eu/=1Ki"), [["/q/shard=5;eu/", 1_024]]);
  });

  it("warns of a star, of a repeated flag, and of limits that only commas could make valid", () => {
    const warningsOf = (...texts) =>
      loadConfig(
        texts.map((text) => `--prefix-limits=${text}`),
        {},
      ).warnings.join();
    assert.equal(warningsOf("/a/=1Mi /b/=1Mi"), "");
    assert.match(warningsOf("/a/*=1Mi"), /\* matches only itself/);
    assert.match(warningsOf("/a/=1Mi", "/b/=1Mi"), /only the last one counts/);
    assert.match(warningsOf("/a/=1Mi /a/=2Mi"), /looks like several limits/);
  });

  it("is a list in a configuration file, where a mapping is an error and not ignored", () => {
    const { values } = readYaml("f", "prefix-limits:\n  - /a/=1Mi\n  - /b/=2Mi\n");
    assert.equal(values.get("prefix-limits"), "/a/=1Mi,/b/=2Mi");
    assert.throws(() => readYaml("f", "prefix-limits:\n  /example.com/: 1Mi\n"), {
      message: "line 2 of f: prefix-limits must be a list, such as [/jobs/=100MiB]",
    });
  });

  it("names an item that is not a prefix and a size", () => {
    for (const item of ["/a/", "=1Mi", "/a/=", "/a/=0", "/a/=-1", "/a/=1m", "/a/=99999999Ti"])
      assert.throws(() => limitsOf(`/z/=1,${item}`), { message: new RegExp(`has "${item}", `) });
  });

  it("rejects two limits for one prefix, and too many prefixes", () => {
    assert.throws(() => limitsOf("/a/=1Mi,/a/=2Mi"), /two limits for "\/a\/"/);
    const many = Array.from({ length: 65 }, (_, at) => `/${at}/=1Mi`);
    assert.throws(() => limitsOf(many.join()), /at most 64/);
  });
});
