/** Deliberate bugs in how a dead or impaired leader is replaced. */
import type { Mutant } from "./mutants.ts";

const UNSEATS = {
  claim: "a flapping link does not unseat a healthy leader",
  needs: ["failover"],
} as const;
const IS_SLOW = {
  claim: "writes resume soon after the leader's process dies",
  needs: ["failover"],
} as const;

export const FAILOVER_MUTANTS: Readonly<Record<string, Mutant>> = {
  "a connection that is reset counts as refused": {
    file: "node/replica/peer/absence.ts",
    find: "isRefused && this.#hasRun",
    replace: "this.#hasRun",
    ...UNSEATS,
  },
  "the first refusal proves that the leader is dead": {
    file: "src/raft/failover.ts",
    find: "const REFUSALS_LEAST = 4;",
    replace: "const REFUSALS_LEAST = 0;",
    ...UNSEATS,
  },
  "a leader seems dead although its own connection is open": {
    file: "node/replica/peer/absence.ts",
    find: "if (this.#incoming === null) {",
    replace: "if (true) {",
    ...UNSEATS,
  },
  "an early campaign skips the pre-vote": {
    file: "src/raft/election.ts",
    find: 'startPreVote(core, "early");',
    replace: 'startVote(core, "election");',
    ...UNSEATS,
  },
  "a link backs off while it counts refusals": {
    file: "node/replica/peer/link.ts",
    find: "redialMs ?? backoffMs(BACKOFF, ++this.#retries)",
    replace: "RETRY_FIRST_MS * 1.5 ** ++this.#retries",
    ...IS_SLOW,
  },
  "all followers of a dead leader campaign at once": {
    file: "src/raft/failover.ts",
    find: "REFUSALS_LEAST + rank(core, peer)",
    replace: "REFUSALS_LEAST",
    also: [
      { file: "src/raft/election.ts", find: "pre && defersTo(core, message)", replace: "false" },
    ],
    ...IS_SLOW,
  },
  "writes are forwarded to a leader whose connections are closed": {
    file: "src/raft/core.ts",
    find: ' && contact === "connected"',
    replace: "",
    claim: "requests wait for the next leader",
    needs: ["failover"],
  },
  "a leader renews leases until it notices that it has no quorum": {
    file: "node/replica/consensus/lease-manager.ts",
    find: "const CONFIRMED_ELECTIONS = 1 / 20;",
    replace: "const CONFIRMED_ELECTIONS = Infinity;",
    claim: "a lease lives as long as promised",
    needs: ["failover"],
  },
  "an impaired leader keeps leading": {
    file: "node/replica/consensus/health-monitor.ts",
    find: "if (nowMs < this.#transferAtMs) return;",
    replace: "return;",
    claim: "a healthy member leads",
    needs: ["sickness"],
  },
  "a member with a sick disk serves its clients itself": {
    file: "node/server/rpc/routing/route.ts",
    find: 'member.calls !== "forward" || !call.mayReroute',
    replace: "true",
    claim: "a sick disk does not hold up its own clients",
    needs: ["sickness"],
  },
  "a member forgets the responses that it has passed on": {
    file: "node/server/rpc/forward/read-floor.ts",
    find: "if (index <= highest.index && revision <= highest.revision) return;",
    replace: "return;",
    claim: "an endpoint never takes back what it has said",
    needs: ["busyClients"],
  },
  "a watch that moves skips a revision": {
    file: "src/mvcc/watch/watch-store.ts",
    find: 'watcher.state === "synced" ? this.#revision + 1 : 0',
    replace: 'watcher.state === "synced" ? this.#revision + 2 : 0',
    claim: "a watcher gets every revision once and in order",
    needs: ["sickness"],
  },
  "a member counts as impaired although its peers are as slow": {
    file: "node/replica/consensus/impairment.ts",
    find: "const CLEARLY = 4;",
    replace: "const CLEARLY = 0.5;",
    claim: "equally slow members keep their leader",
    needs: ["sickness"],
  },
  "a leader's confirmation outlasts an early election": {
    file: "node/replica/consensus/lease-manager.ts",
    find: "const CONFIRMED_ELECTIONS = 1 / 20;",
    replace: "const CONFIRMED_ELECTIONS = 1 / 2;",
    claim: "a revoked lease is not renewed",
    needs: ["failover"],
  },
};
