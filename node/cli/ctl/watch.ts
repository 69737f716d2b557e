/**
 * Implements `quorate ctl watch`, which prints changes and can run a program for each. With --interactive, it reads the watches
 * to start from standard input.
 */
import { bytesOfWord } from "../../../src/base/words.ts";
import { type Event, EventType } from "../../../src/api/gen/mvcc.ts";
import { encodeWatchResponse, watchResponse } from "../../../src/api/gen/watch.ts";
import type { Client, KeyRange, Watch, WatchBatch } from "../../../src/client/client.ts";
import * as flag from "../../../src/process/flag.ts";
import { variableOf } from "../../../src/process/variables.ts";
import { type Context, command, headerFields } from "./context.ts";
import { badArgs, CtlError, Exit, messageOf } from "./exit.ts";
import { type Line, parseLine } from "./flags.ts";
import { FIELD_FORMATS } from "./globals.ts";
import { writeJson, writeList } from "./go-json.ts";
import { quote, splitLine } from "./go-text.ts";
import { fieldsRow, simpleRow } from "./kv-text.ts";
import { runProgram } from "./program.ts";
import { rejectExtraArguments } from "./strictness.ts";

const WATCH_FLAGS = {
  interactive: flag.boolean(false, "read watch commands from standard input", { short: "i" }),
  prefix: flag.boolean(false, "watch all keys that have KEY as their prefix"),
  rev: flag.integer(0, "start at this revision; 0 means only new changes"),
  "prev-kv": flag.boolean(false, "print previous values too"),
  "progress-notify": flag.boolean(false, "print the revision of the server from time to time"),
};

const BAD_NUMBER = "bad number of arguments";

interface WatchArguments {
  readonly range: KeyRange;
  /** The program to run for each event, with its arguments. Empty if there is none. */
  readonly program: readonly string[];
}

/** Returns the range to watch and the program to run. `rangeFromEnvironment` has a key and an optional range end, or nothing. */
function argumentsOf(
  line: Line<typeof WATCH_FLAGS>,
  rangeFromEnvironment: readonly string[],
): WatchArguments {
  const { flags, args, argsBeforeDashes } = line;
  const rangeFromArgs = args.slice(0, argsBeforeDashes ?? args.length);
  const program = argsBeforeDashes === null ? [] : args.slice(argsBeforeDashes);
  if (argsBeforeDashes !== null && program.length === 0)
    throw badArgs(`${BAD_NUMBER} (found separator --, but no commands)`);
  if (rangeFromEnvironment.length > 0 && rangeFromArgs.length > 0)
    throw badArgs(`${BAD_NUMBER} (found conflicting environment key)`);
  rejectExtraArguments("watch", rangeFromArgs, 2);
  const [key, end] = rangeFromEnvironment.length > 0 ? rangeFromEnvironment : rangeFromArgs;
  if (key === undefined) throw badArgs(BAD_NUMBER);
  const isPrefix = flags.prefix;
  if (end !== undefined && isPrefix)
    throw badArgs("`range_end` and `--prefix` are mutually exclusive");
  const from = bytesOfWord(key);
  if (isPrefix) return { range: { prefix: from }, program };
  return { range: end === undefined ? from : { from, end: bytesOfWord(end) }, program };
}

function startWatch(client: Client, range: KeyRange, { flags }: Line<typeof WATCH_FLAGS>): Watch {
  return client.watch(range, {
    fromRevision: flags.rev,
    previous: flags["prev-kv"],
    progress: flags["progress-notify"],
  });
}

/** Prints the changes until the watch ends, and runs `program` for each of them unless `program` is empty. */
async function printChanges(
  ctl: Context,
  watched: Watch,
  program: readonly string[],
): Promise<void> {
  const stop = (): void => void watched.close();
  ctl.io.signal.addEventListener("abort", stop, { once: true });
  try {
    for await (const batch of watched) {
      if (batch.events.length === 0) ctl.print(`progress notify: ${batch.header.revision}\n`);
      showBatch(ctl, batch);
      if (program.length > 0) await runForEachEvent(ctl, batch, program);
    }
  } catch (thrown) {
    if (thrown instanceof CtlError) throw thrown;
    ctl.warn(`watch was canceled (${messageOf(thrown)})`);
  } finally {
    ctl.io.signal.removeEventListener("abort", stop);
  }
}

/**
 * Prints the batch as etcdctl does, in the output format that the user has chosen. It does not wait for a slow reader, because
 * the watch could then fall behind a compaction.
 */
function showBatch(ctl: Context, { header, events: changes }: WatchBatch): void {
  const events = changes.map(toWire);
  const { isHex } = ctl;
  const style = { isHex, isValueOnly: false };
  const typeOf = (event: Event): string => (event.type === EventType.put ? "PUT\n" : "DELETE\n");
  ctl.show({
    *simple(out) {
      for (const event of events) {
        simpleRow(out.ascii(typeOf(event)), event.prevKv, style);
        simpleRow(out, event.kv, style);
        if (out.isFull) yield out.take();
      }
    },
    *fields(out) {
      out.ascii(headerFields(header, isHex));
      for (const event of events) {
        fieldsRow(out.ascii('"Type" : ').ascii(typeOf(event)), "Prev", event.prevKv, isHex);
        fieldsRow(out, "", event.kv, isHex);
        if (out.isFull) yield out.take();
      }
    },
    // etcdctl prints the response type of its Go client, whose field names differ from those of the protocol's message.
    *json(out) {
      yield* writeJson(out.ascii('{"Header":'), "ResponseHeader", header);
      out.ascii(',"Events":');
      if (events.length === 0) out.ascii("null");
      else yield* writeList(out, "Event", events);
      out.ascii(',"CompactRevision":0,"Canceled":false,"Created":false}');
    },
    protobuf: () => Buffer.from(encodeWatchResponse(watchResponse({ header, events }))),
  });
}

function toWire({ kind, row, previous }: WatchBatch["events"][number]): Event {
  const type = kind === "put" ? EventType.put : EventType.delete;
  return { type, kv: row, prevKv: previous };
}

async function runForEachEvent(
  ctl: Context,
  batch: WatchBatch,
  program: readonly string[],
): Promise<void> {
  for (const { kind, row } of batch.events) {
    const { code, state } = await runProgram(ctl, program, {
      ETCD_WATCH_REVISION: String(batch.header.revision),
      ETCD_WATCH_EVENT_TYPE: quote(kind === "put" ? "PUT" : "DELETE"),
      ETCD_WATCH_KEY: quote(row.key),
      ETCD_WATCH_VALUE: quote(row.value),
    });
    if (code === 0) continue;
    const words = program.map((word) => quote(word)).join(" ");
    ctl.warn(`command [${words}] error (${state})`);
    // The message is empty, because the warning has already reported the failure.
    throw new CtlError(Exit.error, "");
  }
}

/** Implements `watch --interactive`. Each line of the input starts a watch or requests progress. */
async function interact(ctl: Context, rangeFromEnvironment: readonly string[]): Promise<number> {
  rejectExtraArguments("watch --interactive", ctl.args, 0);
  const client = await ctl.client();
  const watches: Watch[] = [];
  for (;;) {
    const line = await ctl.input.line();
    if (line === null) {
      throw new CtlError(Exit.invalidInput, "error reading watch request line: EOF");
    }
    const [name, ...args] = splitLine(line);
    if (name === "progress") for (const watch of watches) watch.requestProgress();
    else if (name === undefined)
      ctl.warn(`Invalid command: ${line} (watch and progress supported)`);
    else if (name !== "watch") ctl.warn(`Invalid command ${line} (only support watch)`);
    else if (args.length === 0 && rangeFromEnvironment.length === 0)
      ctl.warn(`Invalid command ${line} (command type or key is not provided)`);
    else {
      const parsed = parseLine(WATCH_FLAGS, args);
      const { range, program } = argumentsOf(parsed, rangeFromEnvironment);
      const watch = startWatch(client, range, parsed);
      watches.push(watch);
      void printChanges(ctl, watch, program);
      // Wait until the watch has started, because the next line may request its progress.
      await watch.started.catch(() => {});
    }
  }
}

export const WATCH_COMMAND = command({
  words: "watch",
  usage: "KEY [RANGE_END] [-- PROGRAM ARGUMENTS]",
  bytesFrom: 0,
  help: "prints changes as they happen",
  flags: WATCH_FLAGS,
  countsArguments: true,
  formats: FIELD_FORMATS,
  async run(ctl) {
    const { environment } = ctl.io;
    const key = variableOf(environment, "watch-key");
    const end = variableOf(environment, "watch-range-end");
    if (key === "" && end !== "")
      throw badArgs(`ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${quote(end)}`);
    let rangeFromEnvironment: readonly string[] = [];
    if (key !== "") rangeFromEnvironment = end === "" ? [key] : [key, end];
    if (ctl.flags.interactive) return await interact(ctl, rangeFromEnvironment);
    const { range, program } = argumentsOf(ctl, rangeFromEnvironment);
    const client = await ctl.client();
    await printChanges(ctl, startWatch(client, range, ctl), program);
    // A watch has no regular end, so the command fails once the watch is over.
    throw new CtlError(Exit.interrupted, "watch is canceled by the server");
  },
});
