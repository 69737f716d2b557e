/** The states of disk identity, and the effects of each input. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { stepDiskIdentity } from "../../../../../node/replica/disk-identity/disk-identity-rules.ts";
import { handshake, sighting, standing } from "../../../../../src/api/gen/peer.ts";

const MEETING = { kind: "meetingPeers" };
const VERIFIED = { kind: "verified" };
const minority = (hasMetPeers) => ({ kind: "keptOut", reason: "minority", hasMetPeers });
const OVERRULED = { kind: "keptOut", reason: "conflictingEntry", hasMetPeers: true };

const own = standing({ run: 1, runIds: [11n], lastIndex: 10, voters: [1n, 2n, 3n] });
/** A sighting of a run that the disk of `own` lacks. */
const seen = sighting({ run: 2, runId: 12n });

function histories(peers, { voters = own.voters, hasForgotten = false, removed = [] } = {}) {
  const apart = peers.map((from) =>
    handshake({ from, standing: standing({ voters }), sighting: hasForgotten ? seen : null }),
  );
  return { kind: "histories", own, apart, isRemoved: (id) => removed.includes(id) };
}

function accusation({ lastIndex = 10, voters = own.voters, ...fields }) {
  const theirs = handshake({ from: 2n, standing: standing({ lastIndex, voters }) });
  const usual = { kinship: "shared", self: 1n, hasServed: false, knowsThisRun: false };
  return { kind: "accusation", own: { ...own, voters }, theirs, seen, ...usual, ...fields };
}

const MET = { kind: "peersMet" };
const CONFLICT = { kind: "contradiction", found: "otherHistory" };
const GROWN = { voters: [1n, 2n, 3n, 4n, 5n], hasForgotten: true };

for (const [claim, before, input, after, effects] of [
  ["a member is verified once it has met its peers", MEETING, MET, VERIFIED, ["announce"]],
  ["a member is verified only once", VERIFIED, MET, VERIFIED, []],
  [
    "meeting the peers does not let a minority in",
    minority(false),
    MET,
    minority(true),
    ["announce"],
  ],
  ["one peer with another history changes nothing", VERIFIED, histories([2n]), VERIFIED, []],
  ["a minority is kept out", VERIFIED, histories([2n, 3n]), minority(true), ["reportKeptOut"]],
  ["a minority is reported once", minority(true), histories([2n, 3n]), minority(true), []],
  ["a member returns when its side has a majority", minority(true), histories([2n]), VERIFIED, []],
  [
    "a member that returns still has to meet its peers",
    minority(false),
    histories([]),
    MEETING,
    [],
  ],
  [
    "the majority of an older disk yields to a cluster that has grown",
    VERIFIED,
    histories([3n], GROWN),
    minority(true),
    ["suspend", "reportKeptOut"],
  ],
  [
    "a removed peer makes no member yield",
    VERIFIED,
    histories([3n], { ...GROWN, removed: [3n] }),
    VERIFIED,
    [],
  ],
  ["a conflicting entry keeps a member out", VERIFIED, CONFLICT, OVERRULED, ["reportKeptOut"]],
  ["no majority undoes a conflicting entry", OVERRULED, histories([]), OVERRULED, []],
  [
    "lost entries suspend a member",
    VERIFIED,
    { kind: "contradiction", found: "lostEntries" },
    VERIFIED,
    ["suspend"],
  ],
  ["an accusation suspends a member", MEETING, accusation({}), MEETING, ["suspend"]],
  [
    "a member that has served settles an accusation",
    VERIFIED,
    accusation({ hasServed: true }),
    VERIFIED,
    ["settle"],
  ],
  [
    "entries that can be saved suspend a member that has served",
    VERIFIED,
    accusation({ hasServed: true, lastIndex: 11 }),
    VERIFIED,
    ["suspend"],
  ],
  [
    "a newer sighting suspends a member that has served",
    VERIFIED,
    accusation({ hasServed: true, knowsThisRun: true }),
    VERIFIED,
    ["suspend"],
  ],
  ["a sole voter is not suspended", MEETING, accusation({ voters: [1n] }), MEETING, ["settle"]],
])
  it(claim, () => {
    const step = stepDiskIdentity(before, input);
    assert.deepEqual([step.state, step.effects.map(({ kind }) => kind)], [after, effects]);
  });
