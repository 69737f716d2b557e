/**
 * The file `events`, in which a member keeps its recorded events across restarts (see event-record.ts). The member works without
 * it, so appends are not synced, and the file is read up to the first damage.
 *
 * ```
 * 8 bytes   "QEVENTS1": a file that begins otherwise, such as with another version, counts as empty
 * then any number of records:
 * 4 bytes   CRC-32C of the rest of the record, big-endian
 * 2 bytes   length of the message, big-endian
 *           MemberEvent of events.proto. It replaces an earlier one with the same sequence number.
 * ```
 */
import { open, readFile } from "node:fs/promises";
import { setImmediate as nextIteration } from "node:timers/promises";
import { decodeMemberEvent, encodeMemberEvent } from "../../src/api/gen/events.ts";
import type { MemberEvent } from "../../src/api/gen/events.ts";
import { crc32c } from "../../src/base/checksum.ts";
import { replaceFile } from "../../src/process/replace-file.ts";

const MAGIC = Buffer.from("QEVENTS1", "latin1");
const CRC_BYTES = 4;
const HEAD_BYTES = CRC_BYTES + 2;
/** The file is rewritten once it has grown by this much. The rewrite drops replaced and evicted events. */
const GROWTH_BYTES_MAX = 256 * 1024;
/** The most events that are encoded or decoded in one iteration of the event loop. That takes a few milliseconds at most. */
export const EVENTS_PER_ITERATION = 500;

export class EventFile {
  readonly #path: string;
  /** How many bytes may be appended before the file is rewritten; 0 if the file is not known to end with a whole record. */
  #roomBytes = 0;

  constructor(path: string) {
    this.#path = path;
  }

  get needsRewrite(): boolean {
    return this.#roomBytes <= 0;
  }

  /**
   * Returns the events up to the first damage, and never rejects. `needsRewrite` is true until the first `rewrite`, so that
   * nothing is appended to a damaged file.
   */
  async read(): Promise<MemberEvent[]> {
    const bytes = await readFile(this.#path).catch(() => Buffer.alloc(0));
    if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) return [];
    const bySequence = new Map<number, MemberEvent>();
    for (let at = MAGIC.length, count = 1; at + HEAD_BYTES <= bytes.length; count++) {
      const end = at + HEAD_BYTES + bytes.readUInt16BE(at + CRC_BYTES);
      const event = end > bytes.length ? null : decodeRecord(bytes.subarray(at, end));
      if (event === null) break;
      bySequence.set(event.sequence, event);
      at = end;
      if (count % EVENTS_PER_ITERATION === 0) await nextIteration();
    }
    return [...bySequence.values()].toSorted((a, b) => a.sequence - b.sequence);
  }

  async append(events: readonly MemberEvent[]): Promise<void> {
    const bytes = encodeRecords(events);
    const roomBytes = this.#roomBytes - bytes.length;
    // If the write fails, the file may end with a partial record. The room then stays 0, which asks for a rewrite.
    this.#roomBytes = 0;
    await using file = await open(this.#path, "a", 0o600);
    await file.writeFile(bytes);
    this.#roomBytes = roomBytes;
  }

  async rewrite(events: readonly MemberEvent[]): Promise<void> {
    const parts: Buffer[] = [MAGIC];
    for (let at = 0; at < events.length; at += EVENTS_PER_ITERATION) {
      if (at > 0) await nextIteration();
      parts.push(encodeRecords(events.slice(at, at + EVENTS_PER_ITERATION)));
    }
    await replaceFile(this.#path, (file) => file.writeFile(Buffer.concat(parts)), {
      isAdvisory: true,
    });
    this.#roomBytes = GROWTH_BYTES_MAX;
  }
}

function encodeRecords(events: readonly MemberEvent[]): Buffer {
  return Buffer.concat(
    events.map((event) => {
      const message = encodeMemberEvent(event);
      const record = Buffer.allocUnsafe(HEAD_BYTES + message.length);
      record.writeUInt16BE(message.length, CRC_BYTES);
      record.set(message, HEAD_BYTES);
      record.writeUInt32BE(crc32c(record.subarray(CRC_BYTES)));
      return record;
    }),
  );
}

function decodeRecord(record: Buffer): MemberEvent | null {
  if (crc32c(record.subarray(CRC_BYTES)) !== record.readUInt32BE()) return null;
  try {
    return decodeMemberEvent(record.subarray(HEAD_BYTES));
  } catch {
    return null;
  }
}
