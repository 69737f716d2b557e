/** Writes an archive into a folder, as the archiver does, from a log that a state machine has applied. */
import { createHash } from "node:crypto";
import { mkdirSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { baseFolder, originKey, segmentKey, tailKey } from "../../src/backup/archiver/layout.ts";
import { ClaimStore } from "../../src/backup/claim.ts";
import { COLD_ADVICE, type ObjectInfo, StoreError } from "../../src/backup/store.ts";
import { encodeManifest, manifestKey, snapshotKey } from "../../src/backup/layout.ts";
import {
  encodeSegment,
  type LogPosition,
  type Mark,
  UNKNOWN_HASH,
} from "../../src/archive/segment.ts";
import { SegmentBuilder } from "../../src/archive/segment-builder.ts";
import { databaseOf, withDigest } from "./fixtures/offline.ts";
import { entryData, type MachineFixture } from "./fixtures/state-machine.ts";
import { freezeId } from "../../src/api/freeze-alarm.ts";
import { AlarmAction, AlarmType } from "../../src/api/gen/maintenance.ts";
import { putRequest } from "../../src/api/gen/kv.ts";

/** A folder that reports some files as a bucket reports those in a cold tier. */
export class TieredStore extends ClaimStore {
  readonly coldKeys: Set<string> = new Set();

  async checkReadable({ key }: ObjectInfo): Promise<void> {
    if (this.coldKeys.has(key)) throw new StoreError("cold", `${key}: ${COLD_ADVICE}`);
  }
}

/** The log of one cluster. Each entry is a put, a second after the one before, and each is marked. */
export class StoredHistory {
  readonly folder: string;
  readonly #root: string;
  readonly #machine: MachineFixture;
  readonly #name: string;
  readonly #clusterId: bigint;
  #builder: SegmentBuilder;
  #first: number;
  #nowMs: number;
  #mark: Mark | null = null;
  /** Null while the archiver's clock is right. Otherwise by how much it is ahead: it then knows no time of the log. */
  archiverAheadMs: number | null = null;
  #last: LogPosition;

  /** `root`: where the claim is mounted. `nowMs`: the time of the first entry. */
  constructor(
    root: string,
    name: string,
    machine: MachineFixture,
    nowMs: number,
    clusterId = 5n,
    beganEmpty = false,
  ) {
    this.#clusterId = clusterId;
    this.#root = root;
    this.#machine = machine;
    this.#name = name;
    this.folder = `${name}/${this.#clusterId.toString(16)}`;
    this.#nowMs = nowMs;
    this.#last = { index: machine.machine.appliedIndex, term: 0, hash: UNKNOWN_HASH };
    this.#first = this.#last.index + 1;
    this.#builder = new SegmentBuilder(this.#clusterId, this.#last, 0);
    const created = new Date(nowMs).toISOString();
    this.#store(originKey(this.folder), Buffer.from(JSON.stringify({ created, beganEmpty })));
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  get revision(): number {
    return this.#machine.machine.store.revision;
  }

  /** Applies puts, and stores them as one segment. Returns its path. */
  write(count: number): string {
    for (let at = 0; at < count; at++) this.#put();
    return this.#storeSegment();
  }

  /** Applies the alarm of a switch, and stores it as a segment. */
  freeze(): void {
    const value = { action: AlarmAction.activate, memberId: freezeId(1), alarm: AlarmType.corrupt };
    this.#apply({ kind: "alarm", value });
    this.#storeSegment();
  }

  #storeSegment(): string {
    const { bytes, last, mark } = this.#builder.build();
    const path = this.#store(
      segmentKey(this.folder, { first: this.#first, last: last.index }),
      bytes,
    );
    this.#last = last;
    this.#mark = mark;
    this.#first = last.index + 1;
    return path;
  }

  /** Stores a snapshot of what was written. Returns its folder. */
  async snapshot(confirmed = false): Promise<string> {
    const { appliedIndex: index } = this.#machine.machine;
    const plain = withDigest(await databaseOf(this.#machine));
    const stored = gzipSync(plain);
    const sha256 = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");
    const folder = baseFolder(this.folder, index, this.#nowMs.toString(16));
    const manifest = encodeManifest({
      formatVersion: 1,
      backup: { namespace: "", name: "", uid: "ab" },
      cluster: this.#name,
      clusterId: this.#clusterId.toString(16),
      serverVersion: "1.0.0",
      member: "m0",
      revision: this.revision,
      index,
      term: 1,
      confirmed,
      authEnabled: false,
      created: new Date(this.#nowMs + (this.archiverAheadMs ?? 0)).toISOString(),
      file: "snapshot.db.gz",
      compression: "Gzip",
      sizeBytes: plain.length,
      sha256: sha256(plain),
      storedBytes: stored.length,
      storedSha256: sha256(stored),
    });
    this.#store(snapshotKey(folder, "Gzip"), stored);
    this.#store(manifestKey(folder), manifest);
    return folder;
  }

  /** Time passes without a write. */
  idle(seconds: number): void {
    this.#nowMs += seconds * 1000;
    const marks = [this.#mark ?? { index: 0, revision: 0, unixMs: 0 }];
    const idle = { ...marks[0], unixMs: this.#nowMs } as Mark;
    const bytes = encodeSegment(this.#clusterId, this.#last, [], [...marks, idle]);
    this.#store(tailKey(this.folder, this.#last.index, this.#nowMs), bytes);
  }

  #put(): void {
    const index = this.#machine.machine.appliedIndex + 1;
    const value = Buffer.from(`${index}`);
    const key = Buffer.from(`key${index % 9}`);
    this.#apply({ kind: "put", value: putRequest({ key, value }) });
  }

  #apply(command: Parameters<typeof entryData>[1]): void {
    const { machine } = this.#machine;
    const index = machine.appliedIndex + 1;
    const data = entryData(index, command);
    this.#machine.applyData(data);
    this.#nowMs += 1000;
    const mark = { index, revision: machine.store.revision, unixMs: this.#nowMs };
    const untimed = { ...mark, unixMs: 1, isUntimed: true } as const;
    this.#builder.add(index, [{ term: 1, data }], this.archiverAheadMs === null ? mark : untimed);
  }

  #store(key: string, bytes: Uint8Array): string {
    const path = join(this.#root, key);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes);
    utimesSync(path, new Date(this.#nowMs), new Date(this.#nowMs));
    return path;
  }
}
