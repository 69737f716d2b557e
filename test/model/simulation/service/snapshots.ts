/** A client that reads snapshots from any member during the faults, and restores one of them after the run. */
import { rangeRequest } from "../../../../src/api/gen/kv.ts";
import type { SnapshotResponse } from "../../../../src/api/gen/maintenance.ts";
import { KV, Maintenance } from "../../../../src/api/gen/methods.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import type { Client, Endpoint } from "../../../support/history/client.ts";
import type { History } from "../../../support/history/history.ts";
import { bytes } from "../../../support/history/requests.ts";
import {
  isCompleteSnapshot,
  snapshotRevision,
} from "../../../support/history/snapshot-revision.ts";
import { areSame, toRow } from "../../../support/history/state.ts";
import { check } from "../../../support/history/violation.ts";
import { exponential } from "../../../support/random.ts";
import type { Member } from "./member.ts";

/** A pause may be eight times as long, and has to end soon after the faults. */
const PAUSE_MS = 2_000;
const TIMEOUT_MS = 10_000;

export interface SnapshotParts {
  readonly client: Client;
  readonly random: Prng;
  readonly choose: () => Endpoint;
  /** The pauses are so many times shorter. */
  readonly pace: number;
}

export class Snapshots {
  readonly #parts: SnapshotParts;
  #file: Buffer | null = null;
  #source = "";
  read = 0;
  restored = 0;

  constructor(parts: SnapshotParts) {
    this.#parts = parts;
  }

  async run(isOver: () => boolean): Promise<void> {
    const { client, random, choose, pace } = this.#parts;
    while (!isOver()) {
      await client.sleep(exponential(random, PAUSE_MS / pace));
      if (isOver()) return;
      const member = choose();
      const file = await readSnapshot(client, member);
      if (file === null) continue;
      this.read++;
      if (this.#file !== null && random.chance(0.5)) continue;
      this.#file = file;
      this.#source = member.name;
    }
  }

  /** Restores a file into a cluster of one member, which must have what the history says. `asRoot` sends as the user root. */
  async restore(member: Member, asRoot: Client, history: History): Promise<void> {
    if (this.#file === null) return;
    const revision = await member.restore(this.#file);
    const name = `the snapshot of ${this.#source}`;
    check(revision === snapshotRevision(this.#file), "a restore keeps the revision", () => name);
    const request = rangeRequest({ key: bytes("\0"), rangeEnd: bytes("\0"), revision });
    for (;;) {
      const answer = await asRoot.call(member, KV.range, request, TIMEOUT_MS);
      if (answer.kind === "error") {
        await asRoot.sleep(100);
        continue;
      }
      const rows = answer.response.kvs.map(toRow);
      check(revision <= history.last, "a snapshot has no revision that was never written", () => {
        return `${name}: ${revision}, but the last is ${history.last}`;
      });
      const operation = history.begin(name, 0, { isSerializable: true });
      history.end(operation, Infinity, {
        revision,
        wrote: false,
        after: (state) =>
          areSame(rows, state.withPrefix(""))
            ? null
            : `${rows.length} keys instead of ${state.withPrefix("").length}, or others`,
      });
      this.restored++;
      return;
    }
  }
}

/** Resolves with null if the stream ends before the file is complete. */
export function readSnapshot(client: Client, member: Endpoint): Promise<Buffer | null> {
  const blobs: Uint8Array[] = [];
  const { promise, resolve } = Promise.withResolvers<Buffer | null>();
  const finish = (): void => {
    const file = Buffer.concat(blobs);
    resolve(isCompleteSnapshot(file.length) ? file : null);
  };
  const call = client.stream(
    member,
    Maintenance.snapshot,
    {},
    {
      onMessage: ({ blob }: SnapshotResponse) => blobs.push(Uint8Array.from(blob)),
      onEnd: finish,
    },
  );
  void client.sleep(TIMEOUT_MS).then(() => {
    call.cancel();
    finish();
  });
  return promise;
}
