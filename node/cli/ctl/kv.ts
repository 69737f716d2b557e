/** The commands get, put, del and compaction of `quorate ctl`, which behave like those of etcdctl. */
import { KV } from "../../../src/api/gen/methods.ts";
import {
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  encodeRangeResponse,
  type RangeResponse,
  rangeRequest,
  rangeResponse,
} from "../../../src/api/gen/kv.ts";
import { columnsOf } from "../../../src/base/terminal-text.ts";
import { CompactedError } from "../../../src/client/error.ts";
import * as flag from "../../../src/process/flag.ts";
import { printable } from "../../../src/reports/report.ts";
import { type Context, command, type Shown } from "./context.ts";
import { badArgs, CtlError, Exit } from "./exit.ts";
import { FIELD_FORMATS, formatOf } from "./globals.ts";
import { parseInt64, quote } from "./go-text.ts";
import {
  DEL_FLAGS,
  GET_FLAGS,
  PUT_FLAGS,
  delRequest,
  getRequest,
  putRequestOf,
} from "./kv-requests.ts";
import {
  fieldsDelete,
  fieldsPut,
  fieldsRange,
  simpleDelete,
  simplePut,
  simpleRows,
} from "./kv-text.ts";
import type { OutputBuffer, Pieces } from "./output-buffer.ts";
import { readValue } from "./too-large.ts";

/** How long `del KEY RANGE_END` waits without --range, so that the user can interrupt it. */
const DELETE_DELAY_MS = 2_000;

export function shownRange({ isHex }: Context, answer: RangeResponse, isValueOnly = false): Shown {
  return {
    message: ["RangeResponse", answer],
    simple: (out) => simpleRows(out, answer.kvs, { isHex, isValueOnly }),
    fields: (out) => fieldsRange(out, answer, isHex),
    protobuf: (out) => protobufRange(out, answer),
  };
}

/** In protobuf, encoded messages that follow each other are one message. So the rows can be encoded one at a time. */
function* protobufRange(out: OutputBuffer, { header, kvs, more, count }: RangeResponse): Pieces {
  const write = (part: Partial<RangeResponse>): unknown =>
    out.raw(encodeRangeResponse(rangeResponse(part)));
  write({ header });
  for (const row of kvs) {
    write({ kvs: [row] });
    if (out.isFull) yield out.take();
  }
  write({ more, count });
}

async function showDecoded(
  ctl: Context,
  { kvs }: RangeResponse,
  isValueOnly: boolean,
  showsSecrets: boolean,
): Promise<void> {
  const { showValue } = await import("../../../src/reports/value.ts");
  for (const { key, value } of kvs) {
    const { text, isCut } = await showValue(key, value, { showsSecrets });
    ctl.print(isValueOnly ? `${text}\n` : `${printable(key)}\n${text}\n`);
    if (isCut) ctl.warn(`Warning: only the first MiB of ${printable(key)} is shown.`);
  }
}

/**
 * Implements `del --dry-run`. Prints the number and the names of the keys that would be deleted, and their values with --prev-kv.
 */
async function previewDelete(ctl: Context, request: DeleteRangeRequest): Promise<void> {
  const { key, rangeEnd, prevKv } = request;
  const { kv } = await ctl.client();
  const { header, count, kvs } = await kv.answer(
    rangeRequest({ key, rangeEnd, keysOnly: !prevKv }),
  );
  // On a terminal, keys are escaped, because the control characters in one key could erase the others from the screen.
  const isEscaped = ctl.format === "simple" && !ctl.isHex && columnsOf(ctl.io.stdout) !== null;
  const shown = (bytes: Uint8Array): Uint8Array =>
    isEscaped ? Buffer.from(printable(bytes)) : bytes;
  const prevKvs = kvs.map((row) => ({ ...row, key: shown(row.key), value: shown(row.value) }));
  await ctl.showLarge(shownDelete(ctl, { header, deleted: count, prevKvs }, !prevKv));
  ctl.warn(`Dry run: ${count} ${count === 1 ? "key" : "keys"} would be deleted.`);
}

function shownDelete({ isHex }: Context, answer: DeleteRangeResponse, isKeyOnly = false): Shown {
  return {
    message: ["DeleteRangeResponse", answer],
    simple: (out) => simpleDelete(out, answer, { isHex, isValueOnly: false, isKeyOnly }),
    fields: (out) => fieldsDelete(out, answer, isHex),
  };
}

async function waitBeforeDelete(ctl: Context): Promise<void> {
  await new Promise<void>((resolve) => {
    const timer = setTimeout(resolve, DELETE_DELAY_MS);
    ctl.io.signal.addEventListener("abort", () => {
      clearTimeout(timer);
      resolve();
    });
  });
  if (ctl.io.signal.aborted) throw new CtlError(Exit.interrupted, "interrupted");
}

export const KV_COMMANDS = [
  command({
    words: "get",
    usage: "KEY [RANGE_END]",
    bytesFrom: 0,
    help: "reads a key or a range",
    flags: {
      ...GET_FLAGS,
      decode: flag.boolean(
        false,
        "print values in a readable form, and Kubernetes objects as YAML",
      ),
      "show-secrets": flag.boolean(false, "with --decode, show the contents of Kubernetes Secrets"),
    },
    formats(line) {
      // This runs before the command, and also rejects the flags that do not work with the chosen output format.
      const format = formatOf(line.flags);
      if (getRequest(line).countOnly && format !== "fields")
        throw badArgs("--count-only is only for `--write-out=fields`");
      if (line.flags["print-value-only"] && format !== "simple")
        throw badArgs("print-value-only is only for `--write-out=simple`");
      if (line.flags.decode && (format !== "simple" || line.flags.hex || line.flags["keys-only"]))
        throw badArgs("--decode is only for `--write-out=simple`, without --hex and --keys-only");
      return FIELD_FORMATS;
    },
    async run(ctl) {
      const request = getRequest(ctl);
      const { kv } = await ctl.client();
      const reading = ctl.flags.stream ? kv.streamedAnswer(request) : kv.answer(request);
      const answer = await reading.catch((thrown: unknown) => {
        // Only a terminal gets the hint. Scripts get exactly etcdctl's message.
        if (!(thrown instanceof CompactedError) || !ctl.io.isTerminal) throw thrown;
        const hint = "If you have an archive, 'quorate archive extract' reads older revisions.";
        throw new CtlError(Exit.error, `${thrown.message}\n${hint}`);
      });
      const { decode, "print-value-only": isValueOnly, "show-secrets": showsSecrets } = ctl.flags;
      if (decode) await showDecoded(ctl, answer, isValueOnly, showsSecrets);
      else await ctl.showLarge(shownRange(ctl, answer, isValueOnly));
    },
  }),
  command({
    words: "put",
    usage: "KEY [VALUE]",
    bytesFrom: 0,
    help: "writes a key; the value may come from standard input",
    flags: PUT_FLAGS,
    formats: FIELD_FORMATS,
    async run(ctl) {
      const request = await putRequestOf(ctl, () =>
        readValue(ctl.input.pieces(), () => ctl.client()),
      );
      // etcdctl silently ignores extra arguments. Under that name, so does this command, except that it warns on a terminal.
      if (ctl.args.length > 2 && ctl.io.isTerminal)
        ctl.warn("Warning: arguments after the value are ignored. Quote a value that has spaces.");
      const answer = await (await ctl.client()).call(KV.put, request, "write");
      ctl.show({
        message: ["PutResponse", answer],
        simple: (out) => simplePut(out, answer, { isHex: ctl.isHex, isValueOnly: false }),
        fields: (out) => fieldsPut(out, answer, ctl.isHex),
      });
    },
  }),
  command({
    words: "del",
    usage: "KEY [RANGE_END]",
    bytesFrom: 0,
    help: "deletes a key or a range",
    countsArguments: true,
    flags: {
      ...DEL_FLAGS,
      // This flag is not in DEL_FLAGS, which `txn` uses too. A transaction must reject the flag rather than ignore it and delete.
      "dry-run": flag.boolean(
        false,
        "print the number of keys and their names, and delete nothing",
      ),
    },
    formats: FIELD_FORMATS,
    async run(ctl) {
      const request = delRequest(ctl);
      const [key = "", end] = ctl.args;
      if (ctl.flags["dry-run"]) {
        await previewDelete(ctl, request);
        return;
      }
      if (end !== undefined && !ctl.flags.range) {
        ctl.warn(
          `Warning: Keys between ${quote(key)} and ${quote(end)} will be deleted. Please interrupt the command within ` +
            "next 2 seconds to cancel. You can provide `--range` flag to avoid the delay.",
        );
        await waitBeforeDelete(ctl);
      }
      const answer = await (await ctl.client()).call(KV.deleteRange, request, "write");
      await ctl.showLarge(shownDelete(ctl, answer));
      if (ctl.io.isTerminal && ctl.flags.prefix && answer.deleted > 0 && answer.header !== null)
        ctl.warn(
          `Until the next compaction, undo with --prefix --revision=${answer.header.revision - 1} brings the keys back.`,
        );
    },
  }),
  command({
    words: "compaction",
    usage: "REVISION",
    help: "removes the history before a revision",
    flags: {
      physical: flag.boolean(false, "wait until the history is removed from the members' disks"),
    },
    misuse: "compaction command needs 1 argument",
    async run(ctl, [text]) {
      const revision = Number(parseInt64(text, 10));
      const request = { revision, physical: ctl.flags.physical };
      await (await ctl.client()).call(KV.compact, request, "write");
      ctl.print(`compacted revision ${revision}\n`);
    },
  }),
];
