/** What a member may do, for each combination of boot file and disk. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { BootFence, BootTicket } from "../../../../../src/api/boot.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";
import {
  type BootDecision,
  type BootDisk,
  decideBoot,
} from "../../../../../node/server/boot/decide.ts";
import type { Identity } from "../../../../../node/replica/storage/data-dir.ts";

const EMPTY: BootDisk = { identity: null, removed: false, foreign: null };
const OWN: Identity = {
  clusterId: 0xabn,
  memberId: 0xf1n as MemberId,
  idSeed: 1n,
  fenceIncarnation: 2,
  usedNonce: "used",
};

function disk(own: Partial<Identity> = {}): BootDisk {
  return { ...EMPTY, identity: { ...OWN, ...own } };
}

function ticket(mode: BootTicket["mode"], more: Partial<BootTicket> = {}): BootTicket {
  return { mode, nonce: "new", incarnation: 2, clusterId: null, initialCluster: "", ...more };
}

function fence(more: Partial<BootFence> = {}): BootFence {
  return { incarnation: 2, clusterId: "ab", memberId: "f1", ...more };
}

interface Row {
  readonly claim: string;
  readonly ticket?: BootTicket;
  readonly fence?: BootFence;
  readonly disk: BootDisk;
  readonly kind: BootDecision["kind"];
  readonly reason?: RegExp;
}

const ON_EMPTY: readonly Row[] = [
  { claim: "no ticket", disk: EMPTY, kind: "await", reason: /there is no ticket/ },
  { claim: "a fence alone", fence: fence(), disk: EMPTY, kind: "await", reason: /no ticket/ },
  { claim: "bootstrap", ticket: ticket("bootstrap"), disk: EMPTY, kind: "bootstrap" },
  { claim: "join", ticket: ticket("join"), disk: EMPTY, kind: "join" },
  {
    claim: "join, with the fence of the cluster",
    ticket: ticket("join", { clusterId: "ab" }),
    fence: fence({ memberId: null }),
    disk: EMPTY,
    kind: "join",
  },
  {
    claim: "bootstrap of an existing cluster",
    ticket: ticket("bootstrap", { clusterId: "ab" }),
    disk: EMPTY,
    kind: "await",
    reason: /cluster ab exists already/,
  },
  {
    claim: "bootstrap, and a fence that names the cluster",
    ticket: ticket("bootstrap"),
    fence: fence(),
    disk: EMPTY,
    kind: "await",
    reason: /cluster ab exists already/,
  },
  {
    claim: "bootstrap, and a fence that names no cluster",
    ticket: ticket("bootstrap"),
    fence: fence({ clusterId: null, memberId: null }),
    disk: EMPTY,
    kind: "bootstrap",
  },
  {
    claim: "a ticket with a lower incarnation than the fence",
    ticket: ticket("join", { incarnation: 1 }),
    fence: fence(),
    disk: EMPTY,
    kind: "await",
    reason: /incarnation 1, but the cluster has 2/,
  },
  {
    claim: "forceNew",
    ticket: ticket("forceNew"),
    disk: EMPTY,
    kind: "await",
    reason: /needs a disk with data/,
  },
  {
    claim: "foreign files",
    ticket: ticket("bootstrap"),
    disk: { ...EMPTY, foreign: "x is not ours" },
    kind: "await",
    reason: /x is not ours/,
  },
  {
    claim: "the file REMOVED",
    ticket: ticket("bootstrap"),
    disk: { ...EMPTY, removed: true },
    kind: "fenced",
    reason: /removed/,
  },
];

const ON_DATA: readonly Row[] = [
  { claim: "an empty boot file", disk: disk(), kind: "start" },
  { claim: "its own fence", fence: fence(), disk: disk(), kind: "start" },
  {
    claim: "a fence without ids",
    fence: fence({ clusterId: null, memberId: null }),
    disk: disk(),
    kind: "start",
  },
  { claim: "bootstrap", ticket: ticket("bootstrap"), disk: disk(), kind: "start" },
  { claim: "join", ticket: ticket("join"), disk: disk(), kind: "start" },
  {
    claim: "a fence with a higher incarnation",
    fence: fence({ incarnation: 3, clusterId: null, memberId: null }),
    disk: disk(),
    kind: "fenced",
    reason: /incarnation 2, but the cluster has 3/,
  },
  {
    claim: "join, and a fence with a higher incarnation",
    ticket: ticket("join"),
    fence: fence({ incarnation: 3 }),
    disk: disk(),
    kind: "fenced",
  },
  {
    claim: "a fence with a lower incarnation and other ids",
    fence: fence({ incarnation: 1, clusterId: "1", memberId: "1" }),
    disk: disk(),
    kind: "start",
  },
  {
    claim: "the fence of another cluster",
    fence: fence({ clusterId: "ac" }),
    disk: disk(),
    kind: "fenced",
    reason: /to cluster ab, not to ac/,
  },
  {
    claim: "an id with leading zeros",
    fence: fence({ clusterId: "00ab" }),
    disk: disk(),
    kind: "start",
  },
  {
    claim: "the fence of another member",
    fence: fence({ memberId: "f2" }),
    disk: disk(),
    kind: "fenced",
    reason: /belongs to member f1, which member f2 has replaced/,
  },
  {
    claim: "an unused ticket with a higher incarnation",
    ticket: ticket("join", { incarnation: 3 }),
    disk: disk(),
    kind: "fenced",
  },
  {
    claim: "an unused ticket for another cluster",
    ticket: ticket("join", { clusterId: "ac" }),
    disk: disk(),
    kind: "fenced",
  },
  {
    claim: "the ticket that it has used, with another cluster id",
    ticket: ticket("join", { nonce: "used", clusterId: "ac" }),
    disk: disk(),
    kind: "start",
  },
  { claim: "the file REMOVED", fence: fence(), disk: { ...disk(), removed: true }, kind: "fenced" },
  {
    claim: "the file REMOVED, and forceNew",
    ticket: ticket("forceNew", { incarnation: 3 }),
    disk: { ...disk(), removed: true },
    kind: "fenced",
  },
];

const FORCED: readonly Row[] = [
  {
    claim: "forceNew with a new nonce and a higher incarnation",
    ticket: ticket("forceNew", { incarnation: 3 }),
    disk: disk(),
    kind: "forceNew",
  },
  {
    claim: "forceNew, and the fence of the old cluster with the new incarnation",
    ticket: ticket("forceNew", { incarnation: 3, clusterId: "ab" }),
    fence: fence({ incarnation: 3 }),
    disk: disk(),
    kind: "forceNew",
  },
  {
    claim: "forceNew for another cluster",
    ticket: ticket("forceNew", { incarnation: 3, clusterId: "ac" }),
    disk: disk(),
    kind: "fenced",
    reason: /not to ac/,
  },
  {
    claim: "forceNew for another member's disk",
    ticket: ticket("forceNew", { incarnation: 3 }),
    fence: fence({ incarnation: 3, memberId: "f2" }),
    disk: disk(),
    kind: "fenced",
    reason: /member f2 has replaced/,
  },
  {
    claim: "forceNew, and the fence of a later recovery",
    ticket: ticket("forceNew", { incarnation: 3 }),
    fence: fence({ incarnation: 4 }),
    disk: disk(),
    kind: "fenced",
    reason: /the cluster has 4/,
  },
  {
    claim: "a used forceNew, and a fence that still names the old cluster",
    ticket: ticket("forceNew", { nonce: "used", clusterId: "aa" }),
    fence: fence({ clusterId: "aa" }),
    disk: disk(),
    kind: "start",
  },
  {
    claim: "a used forceNew, and the fence of a later recovery",
    ticket: ticket("forceNew", { nonce: "used", clusterId: "aa" }),
    fence: fence({ incarnation: 3, clusterId: "aa" }),
    disk: disk(),
    kind: "fenced",
  },
  {
    claim: "an outdated forceNew with the incarnation of the disk",
    ticket: ticket("forceNew", { nonce: "long ago", incarnation: 2 }),
    disk: disk(),
    kind: "start",
  },
  {
    claim: "an outdated forceNew with a lower incarnation, and the fence of that time",
    ticket: ticket("forceNew", { nonce: "long ago", incarnation: 1, clusterId: "1" }),
    fence: fence({ incarnation: 1, clusterId: "1" }),
    disk: disk(),
    kind: "start",
  },
];

describe("what a member may do", () => {
  it("is nothing while a user has fenced it, unless it has to be created or recovered first", () => {
    const file = { ticket: null, fence: fence(), fencedByUser: true } as const;
    assert.equal(decideBoot(file, disk()).kind, "fenced");
    assert.equal(decideBoot({ ...file, ticket: ticket("join") }, EMPTY).kind, "join");
    const forced = ticket("forceNew", { incarnation: 3 });
    assert.equal(decideBoot({ ...file, ticket: forced }, disk()).kind, "forceNew");
  });

  for (const [where, rows] of [
    ["an empty disk", ON_EMPTY],
    ["data", ON_DATA],
    ["data of a forced cluster", FORCED],
  ] as const) {
    for (const row of rows) {
      it(`with ${where} and ${row.claim}: ${row.kind}`, () => {
        const file = { ticket: row.ticket ?? null, fence: row.fence ?? null };
        const decision = decideBoot(file, row.disk);
        assert.equal(
          decision.kind,
          row.kind,
          JSON.stringify(decision, (_, value: unknown) => {
            return typeof value === "bigint" ? value.toString(16) : value;
          }),
        );
        if (row.reason === undefined) return;
        assert.match("reason" in decision ? decision.reason : "", row.reason);
      });
    }
  }
});
