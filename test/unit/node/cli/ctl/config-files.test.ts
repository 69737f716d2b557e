/** The documents and folders of `export`, `diff`, and `apply`, without a cluster. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { parse } from "yaml";
import type { CommandIo } from "../../../../../node/cli/base/command-io.ts";
import { documentText, readDocument } from "../../../../../node/cli/ctl/config/document.ts";
import { type Entry, LIMITS } from "../../../../../node/cli/ctl/config/entries.ts";
import { Source } from "../../../../../node/cli/ctl/config/fields.ts";
import { readFolder, writeFolder } from "../../../../../node/cli/ctl/config/folder.ts";
import { toKey } from "../../../../../src/base/bytes.ts";
import { decodeText } from "../../../../../src/base/text.ts";
import { command } from "../../../../support/command-io.ts";
import { awkwardBytes } from "../../../../support/configuration.ts";
import { scratch } from "../../../../support/fixtures/offline.ts";

type Form = "yaml" | "json";
const FORMS = ["yaml", "json"] as const;
const PREFIX = Buffer.from("/p/");
const IO = { signal: new AbortController().signal, isTerminal: false } as CommandIo;

function entriesOf(keys: Record<string, string>): Entry[] {
  return Object.entries(keys).map(([name, value]) => ({
    key: Buffer.from(`/p/${name}`),
    value: Buffer.from(value),
  }));
}

function shown(entries: readonly Entry[]): string[][] {
  return entries
    .map(({ key, value }) => [toKey(key), toKey(value)])
    .sort(([a = ""], [b = ""]) => (a < b ? -1 : 1));
}

async function write(form: Form, pages: Entry[][], prefix = PREFIX): Promise<string> {
  return (await Array.fromAsync(documentText(form, prefix, Readable.from(pages)))).join("");
}

async function read(form: Form, content: string | Buffer): Promise<string[][]> {
  const source = new Source("doc", decodeText("doc", Buffer.from(content)));
  return shown((await readDocument(form, source)).entries);
}

describe("a document", () => {
  for (const form of FORMS) {
    it(`of ${form} gives back any keys and values, and cannot control a terminal`, async () => {
      const entry = fc.record({
        key: awkwardBytes.filter((key) => key.length > 0),
        value: awkwardBytes,
      });
      const entries = fc.uniqueArray(entry, { selector: ({ key }) => toKey(key), maxLength: 6 });
      await fc.assert(
        fc.property(entries, fc.nat(6), async (all, split) => {
          const text = await write(form, [all.slice(0, split), all.slice(split)], Buffer.alloc(0));
          assert.deepEqual(await read(form, text), shown(all));
          assert.doesNotMatch(text, /(?![\n\t])[\p{Cc}\p{Cf}]/u);
        }),
        { numRuns: 500 },
      );
    });

    it(`of ${form} that is cut anywhere is rejected, or has all keys`, async () => {
      const entries = entriesOf({ a: "one", b: "two\nlines\n", c: "\0" });
      const text = await write(form, [entries]);
      for (let length = 0; length < text.length; length++) {
        const found = await read(form, text.slice(0, length)).catch((error: Error) => error);
        if (found instanceof Error) assert.equal(found.name, "CtlError", found.stack);
        else assert.deepEqual(found, shown(entries));
      }
    });

    it(`of ${form} means the same with another encoding, line end, or indentation`, async () => {
      const entries = entriesOf({ é: "no", block: "a\n  b\n", crlf: "a\r\nb" });
      const text = await write(form, [entries]);
      const indent = form === "json" ? "\t" : "   ";
      for (const variant of [
        `\uFEFF${text}`,
        text.replaceAll("\n", "\r\n"),
        text.replaceAll("\n", "\r"),
        Buffer.from(`\uFEFF${text.replaceAll("\n", "\r\n")}`, "utf16le"),
        Buffer.from(`\uFEFF${text}`, "utf16le").swap16(),
        text.replaceAll(/^ /gm, `${indent} `),
        text.trimEnd(),
        ...(form === "yaml" ? [`# a comment\n---\n${text}...\n`, `${text}---\n`] : []),
      ])
        assert.deepEqual(await read(form, variant), shown(entries));
      await assert.rejects(read(form, Buffer.from(text, "latin1")), /is not UTF-8/);
    });
  }

  it("keeps text plain, has blocks for lines, and quotes what another parser would retype", async () => {
    const keys = { color: "dark blue", lines: "a: 1\nb: 2\n", no: "no", version: "1.10" };
    const text = await write("yaml", [entriesOf(keys), entriesOf({ zero: "\0" })]);
    assert.equal(
      text,
      'keys:\n  /p/color: dark blue\n  /p/lines: |\n    a: 1\n    b: 2\n  /p/no: "no"\n  /p/version: "1.10"\n  /p/zero:\n    base64: AA==\nprefix: /p/\n',
    );
    assert.deepEqual(
      JSON.parse(await write("json", [entriesOf({ ...keys, zero: "\0" })])),
      parse(text),
    );
  });

  it("of json keeps each byte at each place of a value", async () => {
    const entries = Array.from({ length: 256 * 5 }, (_, at) => ({
      key: Buffer.from(`/p/${at}`),
      value: Buffer.from("~ !#]").fill(at % 256, at % 5, (at % 5) + 1),
    }));
    const text = await write("json", [entries]);
    assert.doesNotMatch(text, /[^\n -~]/);
    assert.deepEqual(await read("json", text), shown(entries));
  });

  it("has the values that were written, without types", async () => {
    const expected = shown(entriesOf({ a: "1.10", b: "true", c: "1e3" }));
    const text = '{"keys": {"/p/a": 1.10, "/p/b": true, "/p/c": 1e3}, "prefix": "/p/"}';
    for (const form of FORMS) assert.deepEqual(await read(form, text), expected);
  });

  it("is rejected with the line and the cause, and without its values", async () => {
    const yaml = (lines: string): string => `keys:\n  /p/ok: x\n${lines}\nprefix: /p/\n`;
    const json = (lines: string): string =>
      `{"keys": {\n"/p/ok": "x",\n${lines}},\n"prefix": "/p/"}`;
    for (const [form, text, cause] of [
      ["yaml", yaml("  /p/ok: secret"), "repeats the key"],
      ["yaml", yaml(String.raw`  /p/\x6fk: secret`), "repeats the key"],
      ["yaml", yaml("  /q/a: secret"), "outside the prefix"],
      ["yaml", yaml("  /p/a: *secret"), "alias"],
      ["yaml", yaml("  /p/a: &secret x"), "anchor"],
      ["yaml", yaml("  /p/a: !secret x"), "tag"],
      ["yaml", yaml("  /p/a: !!int 1"), "tag"],
      ["yaml", yaml("  <<: {/p/a: secret}"), "merge key"],
      ["yaml", yaml("  /p/a:"), "no value"],
      ["yaml", yaml("  /p/a: [secret]"), "list"],
      ["yaml", yaml("  /p/a: {b: secret}"), "nested value"],
      ["yaml", yaml("  /p/a: {base64: secret!}"), "base64"],
      ["yaml", yaml(`  /p/a: ${"{a: ".repeat(1e5)}`), "nested deeper"],
      ["yaml", yaml("/p/a: secret"), "indentation"],
      ["yaml", yaml("\t/p/a: secret"), "Tabs"],
      ["yaml", yaml("  /p/a: |secret"), "not valid YAML"],
      ["yaml", yaml(String.raw`  /p/a: "\Usecret00"`), "escape"],
      ["yaml", yaml("--- {keys: secret}\n..."), "second document"],
      ["json", json('"/p/ok": "secret"'), "repeats the key"],
      ["json", json('"/p/a": secret'), "not valid JSON"],
      ["json", json('"/p/a": "secret",'), "not valid JSON"],
      ["json", json('"/p/a": "secret\n"'), "string without an end"],
      ["json", json('"/p/a": null'), "null"],
      ["json", json(String.raw`"/p/a": "\ud800"`), "half of a character"],
      ["json", json(`"/p/a": ${'{"a":'.repeat(1e5)}`), "nested deeper"],
      ["json", '{"key":"a","value":"secret"}\n\n{"key":"b"}', "use load"],
    ] as const)
      await assert.rejects(read(form, text), ({ message }: Error) => {
        assert.match(message, new RegExp(`^doc: line 3 .*${cause}`), text.slice(0, 80));
        return !message.includes("secret");
      });
  });

  it("is rejected past the limit of its size, before any connection", async () => {
    using folder = scratch();
    mkdirSync(join(folder.path, "big"));
    for (const [name, limit] of [
      ["big.yaml", 32],
      ["big.json", 256],
      ["big/file", 256],
    ] as const) {
      const path = join(folder.path, name);
      writeFileSync(path, "");
      truncateSync(path, limit * 1024 ** 2 + 1);
      const source = path.replace(/\/file$/, "");
      const { code, stderr } = await command(["ctl", "apply", "/p/", source, "--endpoints="]);
      assert.deepEqual([code, stderr.includes(`at most ${limit} MiB`)], [128, true], stderr);
    }
  });

  it("is rejected past the limit of its keys, before any connection", async () => {
    const names = (count: number): string[] =>
      Array.from({ length: count }, (_, at) => `"${at}":1`);
    for (const [limit, stdin] of [
      [200_000, `prefix: ""\nkeys: {${names(200_001).join()}}`],
      [1_000_000, `{"prefix": "", "keys": {${names(1_000_001).join()}}}`],
    ] as const) {
      const { code, stderr } = await command(["ctl", "diff", "", "-", "--endpoints="], { stdin });
      assert.deepEqual([code, stderr.includes(`and ${limit} keys`)], [128, true], stderr);
    }
  });
});

describe("a folder", () => {
  it("is not written if a key cannot be a file", async () => {
    using folder = scratch();
    for (const [names, cause] of [
      [["../out"], "leaves the folder"],
      [["/etc/x"], "is empty"],
      [[""], "is empty"],
      [["a/"], "is empty"],
      [["a", "a.b", "a/b"], "also its folder"],
      [["Dir/a", "dir/b"], "case or Unicode form"],
      [["e\u0301", "é"], "case or Unicode form"],
      [["x".repeat(256)], "longer than 255"],
      [[`${"a/".repeat(64)}a`], "64 levels"],
      [["a/.GIT/config"], "reserves"],
      [["a\0"], "control character"],
    ] as const) {
      const entries = entriesOf(Object.fromEntries(names.map((name) => [name, "x"])));
      const writing = writeFolder(IO, join(folder.path, "out"), PREFIX, entries);
      await assert.rejects(writing, new RegExp(`${cause}.*document instead`));
    }
    assert.deepEqual(readdirSync(folder.path), []);
  });

  it("leaves nothing behind if it cannot be completed", async () => {
    using folder = scratch();
    const io = { ...IO, signal: AbortSignal.abort() };
    await assert.rejects(
      writeFolder(io, join(folder.path, "out"), PREFIX, entriesOf({ "a/b": "" })),
    );
    assert.deepEqual(readdirSync(folder.path), []);
  });

  it("is rejected past the limit of its keys, and if links multiply its folders", async (t) => {
    using folder = scratch();
    t.mock.property(LIMITS.folder, "keys", 3);
    const [files, links] = [join(folder.path, "files"), join(folder.path, "links")];
    await writeFolder(IO, files, PREFIX, entriesOf({ a: "", "b/a": "", "b/b": "" }));
    assert.equal((await readFolder(IO, files, PREFIX)).length, 3);
    writeFileSync(join(files, "c"), "");
    await assert.rejects(readFolder(IO, files, PREFIX), /too large.* and 3 keys/);

    mkdirSync(join(links, "a/b/c"), { recursive: true });
    symlinkSync("a", join(links, "also-a"));
    symlinkSync("b", join(links, "a/also-b"));
    await assert.rejects(readFolder(IO, links, PREFIX), /too large/);
  });

  it("is read without .git, and with the links that stay inside", async () => {
    using folder = scratch();
    const root = join(folder.path, "in");
    await writeFolder(IO, root, PREFIX, entriesOf({ "base/a": "x\r\n", ".gitignore": "" }));
    mkdirSync(join(root, ".git"));
    for (const path of [".git/config", "base/.git", "../outside"])
      writeFileSync(join(root, path), "token");
    symlinkSync("base", join(root, "prod"));
    const expected = entriesOf({ "base/a": "x\r\n", "prod/a": "x\r\n", ".gitignore": "" });
    assert.deepEqual(shown(await readFolder(IO, root, PREFIX)), shown(expected));
    for (const [target, cause] of [
      ["../outside", /leaves the folder/],
      ["..", /leaves the folder/],
      [".git/config", /link into \.git/],
      ["missing", /broken link/],
      [".", /ELOOP|nested deeper/],
    ] as const) {
      execFileSync("ln", ["-sfn", target, join(root, "link")]);
      await assert.rejects(readFolder(IO, root, PREFIX), cause);
    }
    execFileSync("mkfifo", [join(root, "base/pipe")]);
    await assert.rejects(readFolder(IO, join(root, "base"), PREFIX), /neither a file nor a folder/);
  });
});
