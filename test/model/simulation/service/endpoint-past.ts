/**
 * What clients have received through one process of a member, from its own data or from a forwarding peer. No call that begins
 * later may reflect a lower revision. Only a serializable read, a new watch, or a snapshot may, if the member knew no leader
 * during that very call.
 */
import type { ResponseHeader } from "../../../../src/api/gen/header.ts";
import type { RangeRequest, RangeStreamResponse } from "../../../../src/api/gen/kv.ts";
import type { SnapshotResponse } from "../../../../src/api/gen/maintenance.ts";
import { KV, Maintenance, Watch } from "../../../../src/api/gen/methods.ts";
import type { WatchRequest, WatchResponse } from "../../../../src/api/gen/watch.ts";
import {
  isCompleteSnapshot,
  snapshotRevision,
} from "../../../support/history/snapshot-revision.ts";
import { check } from "../../../support/history/violation.ts";
import { WINDOW_BYTES } from "../machines/calls.ts";

/** The calls of the other services are about the member itself. */
const SHARED_SERVICES = /^\/etcdserverpb\.(Auth|KV|Lease|Watch)\//;
/** A linearizable read needs no rule of its own here, because the history never lets it be older. */
const READS: ReadonlySet<string> = new Set(
  [KV.range, KV.rangeStream, KV.txn, Maintenance.snapshot].map(({ path }) => path),
);

export class EndpointPast {
  /** Null until the process serves, and if it runs a release without this guarantee. */
  #self: { readonly id: bigint; readonly knowsLeader: () => boolean } | null = null;
  /** The peer that has answered the last put; null if the member has done that itself. */
  forwardingPeer: bigint | null = null;
  readonly #name: string;
  readonly #count: (event: string) => void;
  #newest = { revision: 0, path: "" };
  #leaderlessMoments = 0;

  constructor(name: string, count: (event: string) => void) {
    this.#name = name;
    this.#count = count;
  }

  get isServing(): boolean {
    return this.#self !== null;
  }

  onServing(id: bigint, knowsLeader: () => boolean): void {
    this.#self = { id, knowsLeader };
  }

  /** Called between any two events of the process. */
  sampleLeader(): void {
    if (this.#self?.knowsLeader() === false) this.#leaderlessMoments++;
  }

  /** Called when the next process begins. A response that arrives later may come from either of the two. */
  end(): void {
    this.#self = null;
  }

  /** Called when a request is sent. The returned function checks its responses. */
  onRequest(path: string, request: unknown): (response: unknown, bytes: number) => void {
    const said = this.#newest;
    const momentsBefore = this.#leaderlessMoments;
    const onRevision = (revision: number, response: unknown): void => {
      if (this.#self === null) return;
      if (revision > this.#newest.revision) this.#newest = { revision, path };
      if (revision >= said.revision || !showsPresent(path, request, response)) return;
      this.sampleLeader();
      // A new watch must start where such a read is, or its client would miss the changes in between.
      const isExcused =
        (READS.has(path) || path === Watch.watch.path) && this.#leaderlessMoments > momentsBefore;
      check(isExcused, "an endpoint never takes back what it has said", () => {
        return `${path} at ${this.#name} has revision ${revision}, after ${said.revision} from ${said.path}`;
      });
      this.#count("older read without a leader");
    };
    if (path === Maintenance.snapshot.path)
      return collectSnapshot((file) => onRevision(snapshotRevision(file), file));
    return (response, bytes) => {
      const header = SHARED_SERVICES.test(path) ? headerOf(response) : null;
      if (header === null) return;
      this.#countForwarded(path, header.memberId, bytes);
      onRevision(header.revision, response);
    };
  }

  #countForwarded(path: string, from: bigint, bytes: number): void {
    const forwardingPeer = this.#self === null || from === this.#self.id ? null : from;
    if (path === KV.put.path) this.forwardingPeer = forwardingPeer;
    if (forwardingPeer === null) return;
    this.#count(`forwarded ${path.slice(path.lastIndexOf("/") + 1)}`);
    if (bytes > 2 * WINDOW_BYTES) this.#count("forwarded large response");
  }
}

/** Whether the client takes the response's revision for the cluster's current one. */
function showsPresent(path: string, request: unknown, response: unknown): boolean {
  if (path === Watch.watch.path) {
    const { requestUnion: first } = request as WatchRequest;
    const { created, canceled } = response as WatchResponse;
    return (
      created && !canceled && first?.kind === "createRequest" && first.value.startRevision === 0
    );
  }
  // A health check is about the member itself.
  if (path === KV.range.path)
    return Buffer.from((request as RangeRequest).key).toString() !== "health";
  return READS.has(path);
}

function headerOf(response: unknown): ResponseHeader | null {
  const { header, rangeResponse } = response as Partial<WatchResponse & RangeStreamResponse>;
  return header ?? rangeResponse?.header ?? null;
}

function collectSnapshot(onFile: (file: Buffer) => void): (response: unknown) => void {
  const blobs: Uint8Array[] = [];
  let bytes = 0;
  return (response) => {
    const { blob, remainingBytes } = response as SnapshotResponse;
    blobs.push(blob);
    bytes += blob.length;
    if (remainingBytes === 0 && isCompleteSnapshot(bytes)) onFile(Buffer.concat(blobs));
  };
}
