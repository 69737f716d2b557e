/** Deliberate bugs in the operator's vote among hashes, and in its deletion of claims. */
import type { Mutant } from "./operator-mutants.ts";

const EVERY_COPY_VOTES = [
  "operator/cluster/plan/repair/comparison.ts",
  "found.isWitness || last?.witnesses[member.id] === found.copyId",
  "true",
] as const;

export const CLAIM_MUTANTS: readonly Mutant[] = [
  {
    claim: "a healthy member leaves without a comparison",
    theme: "differences",
    first: 12,
    edits: [
      [
        "operator/cluster/plan/repair/comparison-requests.ts",
        "if (view.voters.length < 2) return null;",
        "return null;",
      ],
    ],
    rule: /only copy|operator-16|confirmed wrong data/,
  },
  {
    claim: "a difference that a backup has seen causes no comparison",
    theme: "differences",
    first: 2,
    edits: [["operator/cluster/model/differences.ts", "status?.difference", "undefined"]],
    rule: /its history differs/,
  },
  {
    claim: "a copy is a witness for its source",
    theme: "corruption",
    first: 14,
    edits: [EVERY_COPY_VOTES],
    rule: /operator-16/,
  },
  {
    claim: "a member joins a wrong leader, and the claim that the two outvote is deleted",
    theme: "corruption",
    first: 14,
    edits: [
      EVERY_COPY_VOTES,
      ["operator/cluster/plan/membership/add-member.ts", "awaitAgreement(view) ?? ", ""],
      [
        "operator/cluster/model/doubts.ts",
        '(reason === "differs" && member?.isLearner === true)',
        'reason === "differs"',
      ],
      [
        "operator/cluster/plan/repair/corruption-repair.ts",
        "const fencing = awaitFenceOfOutvoted(view);",
        "const fencing = planReplacementStart(view);",
      ],
    ],
    rule: /only copy/,
  },
  {
    claim: "a new seed deletes the previous data of a standby, and the other claims follow",
    theme: "standby",
    first: 2,
    edits: [
      [
        "operator/transfer/restore.ts",
        "return reasonToKeep(previous, isCopiedVolume ? [VOLUME_SNAPSHOT] : []) !== null;",
        "return false;",
      ],
      ["operator/cluster/plan/claim-deletion.ts", " || isSeedWithoutCopy(view)", ""],
    ],
    rule: /only copy/,
  },
  {
    claim: "a replacement deletes the claim that has data from before a seed",
    theme: "standby",
    first: 8,
    edits: [["operator/cluster/model/set-aside.ts", "ordinal !== 0 ||", "true ||"]],
    rule: /only copy/,
  },
];
