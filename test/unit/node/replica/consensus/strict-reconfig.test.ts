/** The strict reconfiguration check, compared with the answers of etcd 3.7.4 in the same situation. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import {
  isQuorumConnected,
  type Reconfiguration,
  type ObservedMembership,
  reconfigurationError,
} from "../../../../../node/replica/consensus/strict-reconfig.ts";
import { API_ERRORS, type ApiError } from "../../../../../src/api/api-errors.ts";
import { storedMember } from "../../../../../src/api/gen/command.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";

/**
 * One word for each member; the first one decides. Upper case is a voter that has started, lower case one that has not, and `l` a
 * learner. `!` marks a member without a connection, `~` one that has been connected for only a second, `?` one that is
 * suspended, and `<` one that is behind.
 */
function observed(text: string): ObservedMembership {
  const words = text.split(" ");
  const members = words.map((word, at) =>
    storedMember({
      id: BigInt(at + 1),
      name: word[0] === word[0]?.toUpperCase() || word[0] === "l" ? word : "",
      isLearner: word[0] === "l",
    }),
  );
  const connectedMs = (peer: MemberId): number | null => {
    const word = words[Number(peer) - 1];
    if (word === undefined || word.endsWith("!")) return null;
    return word.endsWith("~") ? 1_000 : 60_000;
  };
  const stateOf = (id: MemberId) =>
    ({ "?": "suspended", "<": "behind" })[words[Number(id) - 1]?.at(-1)] ?? "serving";
  return { self: 1n as MemberId, members, connectedMs, stateOf };
}

const notStarted = API_ERRORS.notEnoughStarted;
const { unhealthy } = API_ERRORS;

type Row = readonly [members: string, id: number, expected: ApiError | null];

function check(change: Reconfiguration, rows: readonly Row[]): void {
  for (const [text, id, expected] of rows) {
    const error = reconfigurationError(change, BigInt(id) as MemberId, observed(text));
    assert.equal(error, expected, `${change} ${id} of ${text}`);
  }
}

describe("the strict reconfiguration check", () => {
  it("removes a voter that is behind only if the others are a quorum", () => {
    check("remove", [
      ["A B< C!", 2, unhealthy],
      ["A B< C", 2, null],
      ["A B< C", 3, unhealthy],
    ]);
  });

  it("does not rely on a suspended voter, and lets it be removed", () => {
    check("remove", [
      ["A B C D? E!", 3, unhealthy],
      ["A? B C D E!", 3, unhealthy],
      ["A B C D? E!", 4, null],
      ["A B C D? E!", 5, null],
      ["A B C D? E", 3, null],
    ]);
    check("addVoter", [["A B C?", 99, unhealthy]]);
    check("promote", [["A B? C! l", 4, unhealthy]]);
  });

  it("allows a new voter if the larger quorum has started and has been connected for a while", () => {
    check("addVoter", [
      ["A", 99, null],
      ["a", 99, notStarted],
      ["A B", 99, null],
      ["A b!", 99, notStarted],
      ["A B!", 99, unhealthy],
      ["A B~", 99, unhealthy],
      ["A B C", 99, null],
      ["A B c", 99, notStarted],
      ["A B C!", 99, unhealthy],
      ["A B C~", 99, unhealthy],
      ["A B C D!", 99, null],
      ["A B C D E!", 99, null],
      ["A B C D! E!", 99, unhealthy],
      ["A B l!", 99, null],
      ["A l", 99, null],
    ]);
  });

  it("allows a new learner with the same connections, even if voters have not started", () => {
    check("addLearner", [
      ["A", 99, null],
      ["a", 99, null],
      ["A B", 99, null],
      ["A b", 99, null],
      ["A B!", 99, unhealthy],
      ["A B C", 99, null],
      ["A B C!", 99, unhealthy],
      ["A B C~", 99, unhealthy],
      ["A B C D E!", 99, null],
    ]);
  });

  it("promotes a learner unless that costs the quorum", () => {
    check("promote", [
      ["A l", 2, null],
      ["A l~", 2, null],
      ["A l!", 2, unhealthy],
      ["A B l", 3, null],
      ["A B l!", 3, null],
      ["A B! l", 3, null],
      ["A B C! l", 4, null],
      ["A B C! l!", 4, unhealthy],
      ["A b c l", 4, notStarted],
    ]);
  });

  it("removes a voter if the others are a started and connected quorum, and always if it is down", () => {
    check("remove", [
      ["A", 1, notStarted],
      ["A B", 2, null],
      ["A B!", 2, null],
      ["A B!", 1, unhealthy],
      ["A b", 1, notStarted],
      ["A b", 2, null],
      ["A b c", 3, notStarted],
      ["A B C", 1, null],
      ["A B C", 3, null],
      ["A B C!", 3, null],
      ["A B C!", 2, unhealthy],
      ["A B C!", 1, unhealthy],
      ["A B C~", 2, unhealthy],
      ["A B C~", 3, unhealthy],
      ["A B C D! E!", 1, unhealthy],
      ["A B C D! E!", 5, null],
      ["A B! l!", 3, null],
      ["A B", 7, null],
    ]);
  });

  it("ignores a removed member that is still connected", () => {
    const connected = { ...observed("A"), connectedMs: () => 60_000 };
    assert.equal(reconfigurationError("remove", 7n as MemberId, connected), null);
  });

  it("knows whether a quorum is connected", () => {
    const table: readonly [string, boolean][] = [
      ["A", true],
      ["A B!", false],
      ["A B~ C!", true],
      ["A B! C! l", false],
    ];
    for (const [text, expected] of table) assert.equal(isQuorumConnected(observed(text)), expected);
  });
});
