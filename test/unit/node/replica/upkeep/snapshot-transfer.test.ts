/** What the log keeps for a member that gets a snapshot, and which snapshot that member installs. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { CatchUps } from "../../../../../node/replica/consensus/catch-ups.ts";
import { SnapshotTransfer } from "../../../../../node/replica/upkeep/snapshot-transfer.ts";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import { makeHandshake } from "../../../../../node/replica/peer/handshake.ts";
import type { Identity } from "../../../../../node/replica/storage/data-dir.ts";
import { handshake, snapshotHeader } from "../../../../../src/api/gen/peer.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import type { SnapshotMessage } from "../../../../../src/raft/message.ts";
import { MemoryBackend } from "../../../../support/memory-backend.ts";
import { fakeContext } from "../../../../support/fake-context.ts";

const PEER = 2n;

it("the log keeps the entry at which Raft continues after a snapshot, although the snapshot is newer", async (test) => {
  const sealed = { appliedIndex: 140, term: 1, view: new MemoryBackend().view() };
  const raftStatus = () => ({ progress: [{ id: PEER, match: 7 }], commit: 150 });
  const catchUps = new CatchUps({ raftStatus, dataDir: { space: { fits: () => true } } });
  const context = fakeContext({
    identity: { clusterId: 1n, memberId: 1n, idSeed: 1n },
    logger: silentLogger,
    stats: new MemberStats(),
    machine: { buffer: { sealedView: async () => sealed, liveBytes: 0 } },
    peers: { urlOf: () => "http://127.0.0.1:1" },
    catchUps,
    fence: { isRaised: false },
    loop: { onSnapshotEnded: () => {} },
  });
  const transfer = new SnapshotTransfer(context, () => new Promise(() => {}));
  test.after(() => transfer.close());
  transfer.send({ to: PEER, term: 1, position: { index: 100 } } as SnapshotMessage);
  await nextIteration();
  assert.equal(catchUps.firstNeeded(performance.now()), 100);
});

it("Raft gets no snapshot whose sender was found to have another history during the transfer", async (test) => {
  const close = test.mock.fn();
  const transfer = new SnapshotTransfer(
    fakeContext({
      identity: { memberId: 1n },
      diskIdentity: { isApart: (peer: bigint) => peer === PEER },
      dataDir: { prepareStore: () => {} },
      machine: { members: { list: () => [] } },
      openMachine: async () => ({ buffer: {}, membership: () => ({}), close }),
      loop: { receive: () => assert.fail("Raft has received the snapshot") },
    }),
  );
  const header = snapshotHeader({ handshake: handshake({ from: PEER }) });
  await assert.rejects(transfer.complete(header, "", new MemoryBackend()), /does not follow/);
  assert.equal(close.mock.callCount(), 1);
});

it("Raft answers a leader whose snapshot is rejected because the member has rebuilt itself as far", (test) => {
  const identity = { clusterId: 1n, memberId: 1n, idSeed: 1n } as Identity;
  const receive = test.mock.fn();
  const members = { isRemoved: () => false };
  const transfer = new SnapshotTransfer(
    fakeContext({
      identity,
      diskIdentity: { accepts: () => true },
      dataDir: { space: { size: { free: Infinity } } },
      machine: {
        appliedIndex: 91,
        appliedTerm: 3,
        buffer: { liveBytes: 1 },
        members,
        membership: () => ({}),
      },
      loop: { softState: { term: 3 }, receive },
    }),
  );
  const leader = makeHandshake({ ...identity, memberId: PEER } as Identity, identity.memberId);
  const offer = (index: number, term = 3) =>
    transfer.refusal(
      snapshotHeader({ handshake: leader, term: 3, mark: { index, term, membership: null } }),
    );
  assert.equal(offer(92), "");
  assert.equal(receive.mock.callCount(), 0);
  assert.match(offer(91), /not newer/);
  assert.partialDeepStrictEqual(receive.mock.calls[0]?.arguments, [
    { kind: "snapshot", from: PEER, term: 3, position: { index: 91 } },
  ]);
  // Raft can recognize another history only by the sender's entry.
  offer(80, 2);
  assert.partialDeepStrictEqual(receive.mock.calls[1]?.arguments, [
    { position: { index: 80, term: 2 } },
  ]);
});

it("a transfer that has taken most of the free space continues beside a store that is set aside", (test) => {
  const member = mkdtempSync(join(tmpdir(), "member-"));
  test.after(() => rmSync(member, { recursive: true }));
  mkdirSync(join(member, "kept-store.1"));
  const identity = { clusterId: 1n, memberId: 1n, idSeed: 1n } as Identity;
  const transfer = new SnapshotTransfer(
    fakeContext({
      identity,
      diskIdentity: { accepts: () => true },
      dataDir: { member, space: { size: { free: 900 } } },
      stats: new MemberStats(),
      machine: { appliedIndex: 1, members: { isRemoved: () => false } },
      loop: { softState: { term: 3 } },
    }),
  );
  const header = snapshotHeader({
    handshake: makeHandshake({ ...identity, memberId: PEER } as Identity, identity.memberId),
    term: 3,
    size: 1_000,
    mark: { index: 9, term: 3, membership: null },
  });
  assert.match(transfer.refusal(header), /rm -r .*kept-store\.1/);
  assert.equal(transfer.refusal({ ...header, resumes: true }), "");
});
