/** Deliberate bugs in the shipped sources. Each breaks a promise to clients, and random seeds must find it. */
import type { SourceChange } from "../machines/program.ts";
import { DISK_IDENTITY_MUTANTS } from "./disk-identity-mutants.ts";
import { ARCHIVE_MUTANTS } from "./archive-mutants.ts";
import { COPY_MUTANTS } from "./copy-mutants.ts";
import { FAILOVER_MUTANTS } from "./failover-mutants.ts";
import type { Part } from "./settings.ts";
import { VALUE_MUTANTS } from "./value-mutants.ts";

export interface Mutant extends SourceChange {
  /** The message with which a seed fails. */
  readonly claim: string;
  /** The parts that it takes to find it. Every run has these and no others, which would only make it longer. */
  readonly needs?: readonly Part[];
  /** Further changes, if the bug is in several places. */
  readonly also?: readonly SourceChange[];
}

export const MUTANTS: Readonly<Record<string, Mutant>> = {
  ...DISK_IDENTITY_MUTANTS,
  ...ARCHIVE_MUTANTS,
  ...COPY_MUTANTS,
  ...FAILOVER_MUTANTS,
  ...VALUE_MUTANTS,
  "a member answers linearizable reads from its own state": {
    file: "node/server/rpc/handlers/kv.ts",
    find: "if (request.serializable)",
    replace: "if (request.serializable || !context.replica.isLeader())",
    claim: "an answer is never older than an earlier one",
  },
  "a write is proposed again after its leader was lost": {
    file: "node/replica/consensus/proposals.ts",
    find: "if (waiting.proposal.sentAtMs >= 0) this.#fail(waiting, failure);",
    replace: "if (waiting.proposal.sentAtMs >= 0) this.requeue([waiting.proposal], 'done');",
    claim: "a request writes once",
  },
  "a new leader does not extend the leases": {
    file: "src/lease/lessor.ts",
    find: "fromMs: nowMs + extendMs,",
    replace: "fromMs: nowMs - 2000,",
    claim: "a lease lives as long as promised",
  },
  "a member without a leader answers linearizable reads": {
    file: "node/server/rpc/handlers/kv.ts",
    find: "if (request.serializable)",
    replace: "if (request.serializable || context.replica.leader() === 0n)",
    claim: "an answer is never older than an earlier one",
  },
  "a member that lags reports a lease gone": {
    file: "node/server/rpc/handlers/lease.ts",
    find: "let begun =",
    replace: "if (!context.replica.machine.lessor.has(id)) { await first; return 0; } let begun =",
    claim: "a lease lives as long as promised",
  },
  "a watch resumes one revision late": {
    file: "src/mvcc/watch/watcher.ts",
    find: "this.minRevision = request.startRevision;",
    replace: "this.minRevision = request.startRevision + (request.startRevision > 2 ? 1 : 0);",
    claim: "a watcher gets every revision once and in order",
  },
  "a write is applied although its permission was revoked meanwhile": {
    file: "src/state-machine/state-machine.ts",
    find: "? authorizer.checkEntry(command, kind) :",
    replace: "? null :",
    claim: "nobody is served without permission",
  },
  "a restored snapshot has deleted keys again": {
    file: "src/etcd-files/import.ts",
    find: "this.#revision = main;",
    replace: "this.#revision = main; if (tombstone) return null as never;",
    claim: "a reply agrees with the state at its revision",
  },
  "a member without a leader denies permissions": {
    file: "node/server/rpc/access/authorize.ts",
    find: "fail(call, API_ERRORS.noLeader);",
    replace: "fail(call, found.error);",
    claim: "nobody is refused with permission",
  },
  "a leader reports a lease gone that others have granted": {
    file: "node/replica/consensus/lease-manager.ts",
    find: "if (mustWait) return this.#renewSlowly(id, isStillAllowed);",
    replace: "if (!machine.lessor.has(id)) return { kind: 'renewed', ttl: 0 };",
    claim: "a lease lives as long as promised",
  },
  "a full disk ends a member when its cluster changes": {
    file: "node/replica/upkeep/saved-peers.ts",
    find: "if (!isDiskFull(error)) throw error;",
    replace: "throw error;",
    claim: "a process ends by itself only if its disk fails",
  },
  "a follower confirms entries before they are durable": {
    file: "node/replica/consensus/raft-loop.ts",
    find: "const { append, sendAfterSync } = ready;",
    replace:
      "const { append } = ready; this.#options.events.send(ready.sendAfterSync); const sendAfterSync: Message[] = [];",
    claim: "an acknowledged write is durable",
    needs: ["blackout"],
  },
  "a member answers once it has applied what it knows to be committed": {
    file: "node/replica/upkeep/restart-gate.ts",
    find: "lastRun.mayBeBehind ? context.replica.wal.lastIndex() : hardState.commit",
    replace: "hardState.commit",
    claim: "a member does not go back in time",
  },
  "a watch begins before its member has caught up": {
    file: "node/server/rpc/routing/route.ts",
    find: "call.readsState && !passesGate",
    replace: 'call.form === "unary" && call.readsState && !passesGate',
    claim: "a member does not go back in time",
  },
  "a permission is checked before its member has caught up": {
    file: "node/server/rpc/routing/facts.ts",
    find: "this.readsState = readsState(rpc);",
    replace: 'this.readsState = readsState(rpc) && call.header("token") === undefined;',
    claim: "a restart brings back no permission",
  },
  "a token survives its password": {
    file: "src/auth/auth.ts",
    find: "this.users.setPassword(name, user, password);\n    this.tokens.forgetUser(name);",
    replace: "this.users.setPassword(name, user, password);",
    claim: "a token ends with its password",
  },
  "a standby's position is stored apart from what it counts": {
    file: "src/state-machine/following.ts",
    find: "this.#store({ ...this.#record, index, term });",
    replace: "this.#record = { ...this.#record, index, term };",
    claim: "a standby has the data of the cluster that it follows",
    needs: ["standby"],
  },
  "a member that lags refuses writes after its cluster was promoted": {
    file: "node/server/rpc/write/admit.ts",
    find: " && followingError(replica, CommandField[write.kind]) === null;",
    replace: ";",
    claim: "one of two clusters takes writes",
    needs: ["standby"],
  },
  "a lost cluster that comes back takes writes": {
    file: "node/server/follow/predecessor.ts",
    find: "await freezeSource(client, id, signal);",
    replace: "",
    claim: "a standby takes over",
    needs: ["standby"],
  },
  "a lost cluster takes writes before it has asked its standby": {
    file: "node/server/rpc/routing/route.ts",
    find: "member.mayBeReplaced && call.needsQuorum",
    replace: "false",
    claim: "one of two clusters takes writes",
    needs: ["standby"],
  },
  "a switch does not look for the freeze of another one": {
    file: "node/server/follow/freeze.ts",
    find: "freezes.filter((id) => !own.includes(id));",
    replace: "freezes.filter(() => false);",
    claim: "one of two clusters takes writes",
    needs: ["standby", "secondStandby"],
  },
  "a switch looks for other freezes only before its own": {
    file: "node/server/follow/switch.ts",
    find: "awaitOnlyFreeze(replica, connection, id, limit),",
    replace: "",
    claim: "one of two clusters takes writes",
    needs: ["standby", "secondStandby"],
  },
  "a replica of a frozen cluster answers linearizable reads": {
    file: "node/server/follow/connection.ts",
    find: "return rival === null;",
    replace: "return true;",
    claim: "a linearizable read of a replica is never stale",
    needs: ["standby", "replica"],
  },
  "a promotion goes on with the next revision": {
    file: "node/server/follow/promote.ts",
    find: "const bumpRevision = ",
    replace: "const bumpRevision = 1 + 0 * ",
    claim: "a revision has one meaning",
    needs: ["standby"],
  },
  "a member waits for the snapshot of a leader that hangs": {
    file: "node/replica/peer/snapshot-inbox.ts",
    find: "if (before.receiver.isComplete || header.term < before.header.term)",
    replace: "if (header.term !== before.header.term || before.receiver.isComplete)",
    also: [
      {
        file: "node/replica/peer/progress-deadline.ts",
        find: "if (++waited < seconds) return;",
        replace: "return;",
      },
    ],
    claim: "a living majority serves",
    needs: ["hangs"],
  },
  "a read is answered one entry too early": {
    file: "node/replica/consensus/linearizable-reads.ts",
    find: "if (next.index > applied) break;",
    replace: "if (next.index > applied + 1) break;",
    claim: "an answer is never older than an earlier one",
  },
  "a member that lags refuses leases after its cluster was promoted": {
    file: "node/server/rpc/write/admit.ts",
    find: "else afterCatchUp(replica, call, body, accept);",
    replace: "else accept(body);",
    claim: "one of two clusters takes writes",
    needs: ["standby"],
  },
};
