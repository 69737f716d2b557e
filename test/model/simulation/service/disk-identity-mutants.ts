/** Deliberate bugs in how members treat a disk that has forgotten, or that has another history. */
import type { Mutant } from "./mutants.ts";

export const DISK_IDENTITY_MUTANTS: Readonly<Record<string, Mutant>> = {
  "a member votes although it has forgotten": {
    file: "node/replica/disk-identity/forgotten.ts",
    find: "return lacksRun(disk, seen) || disk.term < seen.term || disk.lastIndex < seen.index;",
    replace: "return false;",
    claim: "an acknowledged write is never lost",
    needs: ["mistakes"],
  },
  "a suspended member counts in a majority": {
    file: "src/raft/suspension.ts",
    find: "return suspended.size > 0 && suspended.has(id);",
    replace: "return false;",
    claim: "an acknowledged write is never lost",
    needs: ["mistakes"],
  },
  "a member with another history suspends a serving majority": {
    file: "node/replica/disk-identity/disk-identity.ts",
    find: "const verdict = this.#judge(theirs);",
    replace:
      "const verdict = this.#judge(theirs); if (hasForgotten(this.#standing(), sighting)) this.#suspend(sighting);",
    claim: "a serving majority keeps serving",
    needs: ["resets"],
  },
  "a suspended member does not count even if all voters agree": {
    file: "src/raft/suspension.ts",
    find: "supporters.length === length &&",
    replace: "false &&",
    claim: "a cluster whose disks have every write returns",
    needs: ["resets"],
  },
  "a term and an index identify a history": {
    file: "node/replica/disk-identity/own-standing.ts",
    find: "#leadershipId = randomId();",
    replace: "#leadershipId = 1n;",
    claim: "a member with another history serves no data",
    needs: ["resets"],
  },
};
