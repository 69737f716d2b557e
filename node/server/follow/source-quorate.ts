/**
 * Follows a Quorate cluster, the source, by reading its log. Each entry is applied here as it was there, so this cluster has the
 * same keys, history, leases, and users. StateMachine skips the entries that concern only the source.
 *
 * `Source` documents the public members. Here, a position is an index in the source's log.
 */
import { type Command, decodeCommand, encodeFollowedEntry } from "../../../src/api/gen/command.ts";
import type { LogRecord } from "../../../src/api/gen/log.ts";
import { AlarmAction } from "../../../src/api/gen/maintenance.ts";
import { EMPTY } from "../../../src/base/bytes.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import {
  type Client,
  ClientError,
  type LogReader,
  LogGoneError,
} from "../../../src/client/client.ts";
import { isOtherHistory } from "../../../src/client/other-history.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { standbyReaderName } from "../../replica/consensus/log-readers.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { repeat, runTogether, unlessAborted } from "./run-together.ts";
import {
  type FollowedCommand,
  type FollowedLog,
  OtherHistoryError,
  type Source,
  SourceGoneError,
} from "./source.ts";

const ACKNOWLEDGE_EVERY_MS = 1_000;

export class QuorateSource implements Source {
  readonly #replica: Replica;
  readonly #client: Client;
  /** Resolves once the stream of the source's log is open. */
  readonly #reader: PromiseWithResolvers<LogReader> = Promise.withResolvers();
  #revision = 0;

  constructor(replica: Replica, client: Client) {
    this.#replica = replica;
    this.#client = client;
    this.#reader.promise.catch(() => {}); // `read` reports the same error, so this rejection needs no handling
  }

  get applied(): number {
    return this.#replica.machine.following.record.index;
  }

  get revision(): number {
    return this.#revision;
  }

  async position(signal: AbortSignal): Promise<number> {
    const reader = await unlessAborted(signal, this.#reader.promise);
    const index = await unlessAborted(signal, reader.ping());
    this.#revision = reader.revision;
    return index;
  }

  async read(log: FollowedLog, signal: AbortSignal): Promise<void> {
    try {
      await using reader = await this.#open(signal);
      this.#reader.resolve(reader);
      log.onReading();
      await runTogether(signal, (ending) => [
        this.#readEntries(reader, log),
        // An acknowledgement lets the source delete its log up to that entry. That is safe, because whatever is applied here is
        // in the logs of a majority of this cluster.
        repeat(ACKNOWLEDGE_EVERY_MS, ending, async () => reader.ack(this.applied)),
      ]);
    } catch (error) {
      this.#reader.reject(error);
      throw error;
    }
  }

  async #open(signal: AbortSignal): Promise<LogReader> {
    const { identity, machine } = this.#replica;
    const { clusterId, index, term } = machine.following.record;
    const position = { clusterId, fromIndex: index + 1, previousTerm: term };
    try {
      const readerName = standbyReaderName(identity.clusterId);
      return await this.#client.log.read({ reader: readerName, ...position, signal });
    } catch (error) {
      throw explain(error, index);
    }
  }

  async #readEntries(reader: LogReader, log: FollowedLog): Promise<void> {
    try {
      for await (const { firstIndex, entries } of reader) {
        for (const [at, { term, data }] of entries.entries()) {
          const index = firstIndex + at;
          const command = decodeEntry(data, index);
          // A denied command had no effect in the source. It becomes an empty entry, so that the position still advances.
          const isDenied = changesAlarms(command) && (await this.#wasDenied(command, log));
          await log.add([toCommand({ term, data: isDenied ? EMPTY : data }, index)]);
        }
      }
    } catch (error) {
      throw explain(error, this.applied);
    }
  }

  /**
   * Whether the source rejected an alarm command because its user lacked the permission. The source's log has the command either
   * way, and the members here would record the alarm without checking. So the leader repeats the source's check before it
   * proposes the entry. It first waits until all earlier entries are applied, to see the same users and roles as the source did.
   */
  async #wasDenied(command: Command, log: FollowedLog): Promise<boolean> {
    await log.drain();
    const { auth, authorizer } = this.#replica.machine;
    return auth.enabled && authorizer.checkRoot(command) !== null;
  }
}

/** Returns the command of an entry, or null if the entry is empty. Throws if this release does not know the command. */
function decodeEntry(data: Uint8Array, index: number): Command | null {
  if (data.length === 0) return null;
  const command = decodeCommand(data);
  // Proposing an unknown command would stop all members of this cluster, since none of them could apply it.
  if (command.kind === null)
    throw new QuorateError(
      "configuration",
      `entry ${index} of the followed cluster has a command that this release does not know: upgrade this cluster first`,
    );
  return command;
}

/** Whether the command raises or clears an alarm, and needs a permission check. A member's `own` commands need none. */
function changesAlarms(command: Command | null): command is Command {
  return (
    command?.kind?.kind === "alarm" && !command.own && command.kind.value.action !== AlarmAction.get
  );
}

function toCommand({ term, data }: LogRecord, index: number): FollowedCommand {
  const body = Buffer.from(encodeFollowedEntry({ index, term, data }));
  return { field: CommandField.followedEntry, body };
}

/** Converts an error of the source's log stream into one that says what to do. Returns other errors unchanged. */
function explain(error: unknown, applied: number): unknown {
  if (isOtherHistory(error)) return new OtherHistoryError(QuorateError.from(error).message, error);
  if (error instanceof LogGoneError)
    return new SourceGoneError(
      `the log of the followed cluster begins with entry ${error.firstIndex}, and this one needs entry ${applied + 1} next: create this cluster again from a newer snapshot`,
      error,
    );
  if (error instanceof ClientError && error.code === "unimplemented")
    return new QuorateError(
      "configuration",
      "the followed cluster does not serve its log: it is etcd, or an older Quorate release. Create this cluster again with --follow=etcd",
      error,
    );
  return error;
}
