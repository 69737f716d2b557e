/** Reads the document or the folder that `diff` and `apply` compare with a prefix. */
import { statSync } from "node:fs";
import { equalBytes, toKey } from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { shellWord } from "../../../../src/base/shell-word.ts";
import { decodeText } from "../../../../src/base/text.ts";
import { fromPrintable, printable } from "../../../../src/reports/report.ts";
import type { Wanted } from "../changes/compare.ts";
import { inputNameOf, readWhole } from "../changes/key-file.ts";
import { type Context, unlessAborted } from "../context.ts";
import { badArgs } from "../exit.ts";
import { readDocument } from "./document.ts";
import { type Entry, formOfName, limitText, LIMITS, quoted } from "./entries.ts";
import { Source } from "./fields.ts";
import { checkFolderPrefix, readFolder } from "./folder.ts";

/** PREFIX, and the prefix that its keys have in the source. */
export interface Prefixes {
  readonly prefix: Uint8Array;
  readonly fromPrefix: Uint8Array;
}

export function prefixesOf(word: string, fromWord: string | null): Prefixes {
  const [prefix, fromPrefix] = [fromPrintable(word), fromPrintable(fromWord ?? word)];
  checkSlashes({ prefix, fromPrefix });
  return { prefix, fromPrefix };
}

/** With a forgotten slash, /a/color would be moved to /bcolor or to /b//color. */
function checkSlashes({ prefix, fromPrefix }: Prefixes): void {
  const ends = [prefix, fromPrefix].map((each) => toKey(each).slice(-1));
  if (ends.includes("/") && ends.some((end) => /[a-z\d]/i.test(end)))
    throw badArgs(
      `the source's prefix ${quoted(fromPrefix)} does not fit ${quoted(prefix)}, because only one of them ends in /`,
    );
}

/** Returns the key under `prefix` for a key of the source. */
export function movedKey(key: Uint8Array, { prefix, fromPrefix }: Prefixes): Uint8Array {
  if (equalBytes(prefix, fromPrefix)) return key;
  const moved = Buffer.concat([prefix, key.subarray(fromPrefix.length)]);
  if (moved.length === 0) throw badArgs(`the key ${quoted(key)} would become an empty key`);
  return moved;
}

/** Returns the keys under `prefixes.prefix`, in key order. */
export async function readFiles(ctl: Context, path: string, prefixes: Prefixes): Promise<Wanted[]> {
  try {
    const entries = await unlessAborted(readEntries(ctl, path, prefixes), ctl.io.signal);
    return entries
      .map(({ key, value }) => ({ key: movedKey(key, prefixes), value, lease: 0n }))
      .sort((a, b) => Buffer.compare(a.key, b.key));
  } catch (thrown) {
    const isBadFile = thrown instanceof QuorateError && thrown.code === "configuration";
    throw isBadFile ? badArgs(printable(thrown.message)) : thrown;
  }
}

async function readEntries(ctl: Context, path: string, prefixes: Prefixes): Promise<Entry[]> {
  const { prefix, fromPrefix } = prefixes;
  const stats = path === "-" ? undefined : statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory()) {
    checkFolderPrefix(prefix);
    return await readFolder(ctl.io, path, fromPrefix);
  }
  const [name, namedForm] = [inputNameOf(path), formOfName(path)];
  const checkSize = (form: "yaml" | "json", bytes: number): void => {
    if (bytes > LIMITS[form].bytes) throw badArgs(`${name} is too large: ${limitText(form)}`);
  };
  checkSize(namedForm ?? "json", stats?.size ?? 0);
  const pieces = await readWhole(ctl.input, path, (bytes) => checkSize(namedForm ?? "json", bytes));
  const bytes = Buffer.concat(pieces);
  const text = decodeText(name, bytes);
  if (text.trim() === "") throw badArgs(`${name} is empty`);
  const form = namedForm ?? (/^\s*\{/.test(text) ? "json" : "yaml");
  checkSize(form, bytes.length);
  const document = await readDocument(form, new Source(name, text));
  checkSlashes({ prefix, fromPrefix: document.prefix });
  if (!equalBytes(document.prefix, fromPrefix))
    throw badArgs(
      `${name} has the prefix ${quoted(document.prefix)}, not ${quoted(fromPrefix)}. To move its keys under ${quoted(prefix)}, add --from-prefix=${shellWord(printable(document.prefix))}`,
    );
  return document.entries;
}
