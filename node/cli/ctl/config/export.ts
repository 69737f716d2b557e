/** Runs `quorate ctl export`. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { lstatSync } from "node:fs";
import { dirname, join } from "node:path";
import { codeOf } from "../../../../src/base/errors.ts";
import { replaceFile } from "../../../../src/process/replace-file.ts";
import { fromPrintable } from "../../../../src/reports/report.ts";
import { openScope, pagesOf, scopeAt } from "../changes/read.ts";
import { keysText, startProgressLine } from "../changes/report.ts";
import type { Context } from "../context.ts";
import { badArgs, CtlError, Exit } from "../exit.ts";
import { pointOf } from "../past.ts";
import { documentText } from "./document.ts";
import {
  type Entry,
  type Form,
  formOfName,
  leasedText,
  limitText,
  LIMITS,
  quoted,
} from "./entries.ts";
import type { EXPORT_FLAGS } from "./flags.ts";
import { checkFolderPrefix, writeFolder } from "./folder.ts";

type Ctl = Context<typeof EXPORT_FLAGS>;
type Pages = AsyncIterable<readonly Entry[]>;

export async function exportKeys(ctl: Ctl, prefixWord: string, target: string): Promise<void> {
  const [prefix, point, form] = [
    fromPrintable(prefixWord),
    pointOf(ctl.flags),
    formOf(ctl, target),
  ];
  if (form === "folder") checkFolderPrefix(prefix);
  checkTarget(ctl, target, form);
  const scope = await scopeAt(
    await openScope(await ctl.client(), { prefix }, ctl.io.signal),
    point,
  );
  let [count, leased] = [0, 0];
  async function* pages(): Pages {
    using progress = startProgressLine(ctl.io, "Read", { isBesideOutput: target === "-" });
    for await (const rows of pagesOf(scope)) {
      const entries = rows.filter(({ lease }) => lease === 0n);
      count += entries.length;
      leased += rows.length - entries.length;
      progress.count(rows.length);
      yield entries;
    }
  }
  let bytes = 0;
  try {
    if (form === "folder") await writeFolder(ctl.io, target, prefix, await collect(pages()));
    else bytes = await writeText(ctl, target, documentText(form, prefix, pages()));
  } catch (thrown) {
    if (!(thrown instanceof Error && "syscall" in thrown)) throw thrown;
    throw new CtlError(Exit.error, `${target} cannot be written (${codeOf(thrown)})`);
  }
  ctl.warn(`Exported ${keysText(count)} under ${quoted(prefix)} at revision ${scope.revision}.`);
  if (leased > 0) ctl.warn(leasedText(leased));
  if (count > LIMITS[form].keys || bytes > LIMITS[form].bytes)
    ctl.warn(`Warning: apply and diff cannot read this export, because ${limitText(form)}.`);
}

function formOf({ flags, format }: Ctl, target: string): Form {
  const form = flags.format ?? formOfName(target);
  if (target === "-") {
    if (form === "folder") throw badArgs("--format=folder needs the name of a folder to create");
    return form ?? (format === "json" ? "json" : "yaml");
  }
  const named = formOfName(target);
  // `apply` goes by the name.
  if (named === "json" && form === "yaml") throw badArgs(`${target} is no name for YAML`);
  if (form !== null) return form;
  if (!/\w\.\w+$/.test(target)) return "folder";
  throw badArgs(`end the name ${target} with .yaml, .json, or /, or add --format`);
}

function checkTarget({ flags }: Ctl, target: string, form: Form): void {
  if (target === "") throw badArgs("the name of the target is empty");
  const stats = target === "-" ? undefined : lstatSync(target, { throwIfNoEntry: false });
  if (stats === undefined) return;
  if (form === "folder" || !stats.isFile())
    throw badArgs(`${target} exists. export creates a new folder, and replaces only a document`);
  if (!flags.overwrite) throw badArgs(`${target} exists. To replace it, add --overwrite`);
}

/** A folder is written only once all of its keys are known to be valid names. */
async function collect(pages: Pages): Promise<Entry[]> {
  const entries: Entry[] = [];
  let bytes = 0;
  for await (const page of pages) {
    bytes += page.reduce((sum, { value }) => sum + value.length, 0);
    if (entries.push(...page) > LIMITS.folder.keys || bytes > LIMITS.folder.bytes)
      throw new CtlError(Exit.error, `nothing was written, because ${limitText("folder")}`);
  }
  return entries;
}

/** Writes to standard output, or to a file that gets its name once it is complete. Returns the number of bytes. */
async function writeText(ctl: Ctl, target: string, parts: AsyncIterable<Buffer>): Promise<number> {
  const { stdout, signal } = ctl.io;
  const writeAll = async (write: (part: Buffer) => Promise<unknown>): Promise<number> => {
    let bytes = 0;
    for await (const part of parts) {
      bytes += part.length;
      await write(part);
    }
    return bytes;
  };
  if (target === "-")
    return await writeAll(async (part) => stdout.write(part) || once(stdout, "drain", { signal }));
  const draft = join(dirname(target), `.quorate-export-${randomUUID()}`);
  return await replaceFile(target, (file) => writeAll((part) => file.appendFile(part)), { draft });
}
