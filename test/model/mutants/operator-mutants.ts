/** Deliberate bugs in the operator. The sweep over random histories must find each of them. */
import { CLAIM_MUTANTS } from "./claim-mutants.ts";

export interface Mutant {
  readonly claim: string;
  /** The theme of the histories that show the bug. */
  readonly theme: string;
  /** The first seed to try. It shows the bug today; after a change of the operator another one may. */
  readonly first: number;
  /** File, text, and its replacement. */
  readonly edits: readonly (readonly [string, string, string])[];
  /** What the check that finds it must report. */
  readonly rule: RegExp;
}

export const MUTANTS: readonly Mutant[] = [
  ...CLAIM_MUTANTS,
  {
    claim: "a rollout stops the next pod while another member is unhealthy",
    theme: "rollouts",
    first: 1,
    edits: [
      [
        "operator/cluster/plan/rollout/rollout.ts",
        "if (isDown(next)) return null;",
        "return null;",
      ],
    ],
    rule: /operator-9/,
  },
  {
    claim: "pods keep the template of a failed rollout",
    theme: "builds",
    first: 2,
    edits: [
      [
        "operator/cluster/plan/rollout/rollout-rollback.ts",
        "if (count < quorumOf(size)) return null;",
        "if (count < size + 1) return null;",
      ],
    ],
    rule: /whose roll has failed|all are well in what works/,
  },
  {
    claim: "a disk is deleted before its member was removed",
    theme: "members",
    first: 34,
    edits: [
      [
        "operator/cluster/plan/membership/replace-member.ts",
        "return remove(view, operation, slot, slot.member.id);",
        "return { kind: 'deleteClaim', name: `data-${slot.name}`, uid: operation.claimUid ?? '', vacated: null };",
      ],
    ],
    rule: /operator-5/,
  },
  {
    claim: "a member list that cannot be read counts as empty",
    theme: "members",
    first: 80,
    edits: [
      [
        "operator/cluster/observe/observe.ts",
        "attempt(admin.members()),",
        "attempt(admin.members()).then((read) => (read.known ? read : known([]))),",
      ],
      [
        "operator/cluster/act/act.ts",
        "const members = await admin.members();",
        "const members = await admin.members().catch(() => []);",
      ],
    ],
    rule: /./,
  },
  {
    claim: "a first member that lost its disk gets another ticket",
    theme: "members",
    first: 20,
    edits: [
      [
        "operator/cluster/plan/lifecycle/bootstrap.ts",
        "if (operation.nonce !== null) return planFirstMember(view, operation, first);",
        "if (operation.nonce !== null && first.boot?.phase !== 'AwaitingTicket') return planFirstMember(view, operation, first);",
      ],
    ],
    rule: /operator-6/,
  },
  {
    claim: "a journal overwrites that of another operator",
    theme: "members",
    first: 209,
    edits: [
      [
        "operator/cluster/act/act.ts",
        "object.metadata.resourceVersion = journal.resourceVersion;",
        "object.metadata.resourceVersion = (await kube.get(CONFIG_MAP, refTo(observed, object.metadata.name)))?.metadata.resourceVersion ?? '';",
      ],
    ],
    rule: /./,
  },
  {
    claim: "a killed restore that may have replaced the data is abandoned",
    theme: "restore",
    first: 30,
    edits: [
      [
        "operator/cluster/plan/restore/restore-job.ts",
        "(inPlace ? leavesDataAlone : isPermanent)(reason)",
        "inPlace",
      ],
    ],
    rule: /./,
  },
  {
    claim:
      "the members stop although no node can mount both the backup and the first member's volume",
    theme: "restore",
    first: 4,
    edits: [
      [
        "operator/cluster/plan/restore/restore-check.ts",
        "return { ...next, job: { ...next.job, node } };",
        "return next;",
      ],
      ["operator/cluster/plan/restore/restore-relay.ts", "!cannotMountBackups ||", "true ||"],
    ],
    rule: /stopped for nothing.*no node accepts/,
  },
  {
    claim: "the members stop before the snapshot was verified",
    theme: "restore",
    first: 18,
    edits: [
      [
        "operator/cluster/plan/restore/restore.ts",
        "return planSnapshotCheck(view, operation);",
        "return stopMembers(view, operation);",
      ],
    ],
    rule: /stopped for nothing/,
  },
  {
    claim: "a paused cluster is changed",
    theme: "pause",
    first: 23,
    edits: [
      [
        "operator/cluster/plan/plan.ts",
        "observed.cluster.spec.paused === true",
        "observed.now === 0",
      ],
    ],
    rule: /pause/,
  },
  {
    claim: "a new CA signs before every member trusts it",
    theme: "certificates",
    first: 8,
    edits: [
      ["operator/cluster/plan/security/ca-rotation.ts", "trusted.includes(print)", 'print !== ""'],
      [
        "operator/cluster/model/loaded-certificates.ts",
        "authorities.length === 0 ||",
        "authorities.length >= 0 ||",
      ],
    ],
    rule: /TLS/,
  },
  {
    claim: "the old password is deleted before the new one is set",
    theme: "passwords",
    first: 19,
    edits: [
      [
        "operator/cluster/plan/security/root-password.ts",
        "[...given.saved, ...passwordsIn(given.secret)]",
        "passwordsIn(given.secret)",
      ],
    ],
    rule: /convergence/,
  },
  {
    claim: "members accept only TLS while their peer URLs are still http",
    theme: "transport",
    first: 3,
    edits: [
      [
        "operator/cluster/model/transport.ts",
        "urls.every((url) => servesPeers(next, url) && dialsPeers(next, url)) &&",
        "urls.every((url) => servesPeers(next, url) || dialsPeers(next, url)) &&",
      ],
    ],
    rule: /transport: kv-\d does not reach kv-\d/,
  },
  {
    claim: "a peer URL changes to https while other members have no certificates",
    theme: "transport",
    first: 3,
    edits: [
      [
        "operator/cluster/model/transport.ts",
        "return others.every((other) => mayMove(other, scheme, current, members))",
        "return others.every(() => true)",
      ],
      [
        "operator/cluster/plan/security/peer-urls.ts",
        "if (member === undefined || !mayMove(member, scheme, transport, members))",
        "if (member === undefined || (!mayMove(member, scheme, transport, members) && scheme === undefined))",
      ],
    ],
    rule: /transport: kv-\d does not reach kv-\d/,
  },
  {
    claim: "the operator connects to members as the spec says, not as they run",
    theme: "transport",
    first: 2,
    edits: [
      [
        "operator/cluster/observe/access.ts",
        'const scheme = hasCertificates(runs) ? "https" : "http";',
        "const scheme = specOf(cluster).unsafe.plaintext ? 'http' : 'https';",
      ],
    ],
    rule: /convergence/,
  },
  {
    claim: "a deleted backup leaves its stored files",
    theme: "backups",
    first: 1,
    edits: [
      [
        "operator/backup/removal-plan.ts",
        "if (isAbandoned || wasNeverBegun ||",
        "if (isAbandoned || !wasNeverBegun ||",
      ],
    ],
    rule: /files belong to nobody/,
  },
  {
    claim: "a schedule tells histories apart by the UID of the QuorateCluster",
    theme: "cleanups",
    first: 1,
    edits: [
      ["operator/backup/expire.ts", "phase, clusterID =", "phase, clusterUID: clusterID ="],
      [
        "operator/backup/expire.ts",
        "revision, isConfirmed: confirmed",
        "revision: 0, isConfirmed: confirmed",
      ],
    ],
    rule: /only copy: acknowledged writes went with the backup/,
  },
  {
    claim: "a schedule deletes the last confirmed backup",
    theme: "cleanups",
    first: 1,
    edits: [["operator/backup/expire.ts", "isConfirmed: confirmed", "isConfirmed: false"]],
    rule: /only copy: no confirmed backup/,
  },
  {
    claim: "a member is replaced because an alarm names it",
    theme: "corruption",
    first: 64,
    edits: [
      [
        "operator/cluster/plan/repair/comparison.ts",
        'verdict.kind === "minority" ? verdict.divergent : []',
        "alarms",
      ],
    ],
    rule: /fence|operator-2|its history differs|the alarm/,
  },
  {
    claim: "CORRUPT is cleared before the members were compared",
    theme: "corruption",
    first: 17,
    edits: [
      [
        "operator/cluster/plan/repair/corruption-repair.ts",
        "if (comparison === null) {",
        "if (comparison === null) { if (alarm !== undefined) return { kind: 'disarm', alarm };",
      ],
    ],
    rule: /convergence.*its history differs|only copy|operator-[29]/,
  },
  {
    claim: "an alarm waits for an operation that waits for the alarm",
    theme: "rollouts",
    first: 1,
    edits: [
      ["operator/cluster/plan/plan.ts", "planRepairPreemption(view, operation, next)", "null"],
      [
        "operator/cluster/plan/plan.ts",
        "planTurnOfAnother(view, operation, next, isStuck && next.stalled)",
        "null",
      ],
    ],
    rule: /convergence.*alarms: CORRUPT.*operation Roll/,
  },
  {
    claim: "NOSPACE is cleared while a database is full",
    theme: "volumes",
    first: 148,
    edits: [
      [
        "operator/cluster/plan/repair/space-repair.ts",
        "if (quotaShare(view) < FULL) return {",
        "return {",
      ],
    ],
    rule: /space: NOSPACE was ended/,
  },
  {
    claim: "a member is removed while an alarm is raised",
    theme: "volumes",
    first: 52,
    edits: [
      [
        "operator/cluster/plan/membership/remove-member.ts",
        "const [alarm] = blockingAlarms(view);",
        "const [alarm] = [];",
      ],
      [
        "operator/cluster/plan/membership/scaling.ts",
        "return blockingAlarms(view).length > 0;",
        "return false;",
      ],
    ],
    rule: /operator-9: \S+ was removed while the alarm/,
  },
  {
    claim: "a rollout continues while NOSPACE is raised",
    theme: "volumes",
    first: 26,
    edits: [["operator/cluster/plan/rollout/rollout.ts", "if (!isClear)", "if (false)"]],
    rule: /operator-9: the pod \S+ was deleted while the alarm/,
  },
  {
    claim: "a member is defragmented while another one is unhealthy",
    theme: "volumes",
    first: 119,
    edits: [
      [
        "operator/cluster/plan/repair/space-repair.ts",
        "if (absent !== undefined) {",
        "if (false) {",
      ],
    ],
    rule: /operator-9: the defragmentation/,
  },
  {
    claim: "a rollout stops a pod while a backup reads",
    theme: "backups",
    first: 11,
    edits: [
      ["operator/cluster/plan/rollout/rollout.ts", "if (isBackupReading(observed))", "if (false)"],
    ],
    rule: /operator-9: the pod \S+ was deleted while the backup/,
  },
  {
    claim: "a supplied certificate is used before every member trusts its CA",
    theme: "issuers",
    first: 17,
    edits: [["operator/cluster/model/certificates.ts", "parsed !== null && !isAccepted", "false"]],
    rule: /TLS/,
  },
  {
    claim: "members show a certificate of a new CA before clients have had time to load it",
    theme: "trust",
    first: 3,
    edits: [["operator/cluster/model/trust.ts", "isStillValid ? leaf.overlapMs : 0", "0"]],
    rule: /application/,
  },
  {
    claim: "a user looks revoked before the members can have loaded the list",
    theme: "users",
    first: 2,
    edits: [["operator/users/revocation-progress.ts", "if (now < loadedAt)", "if (false)"]],
    rule: /looks revoked/,
  },
  {
    claim: "the cluster's CA stays in the peers' bundle",
    theme: "trust",
    first: 13,
    edits: [
      [
        "operator/cluster/model/trust.ts",
        "return [current.certificate];",
        "return [current.certificate, ...operatorCas(observed)];",
      ],
    ],
    rule: /an application is a peer/,
  },
  {
    claim: "a member that does not answer counts as one that trusts every CA",
    theme: "issuers",
    first: 134,
    edits: [
      [
        "operator/cluster/model/loaded-certificates.ts",
        "return !isAnySilent(observed) && ",
        "return ",
      ],
    ],
    rule: /TLS/,
  },
  {
    claim: "a renewed certificate in a user's Secret is not copied",
    theme: "issuers",
    first: 2,
    edits: [
      [
        "operator/cluster/model/certificates.ts",
        "parsed !== null && !isAccepted",
        "parsed !== null",
      ],
    ],
    rule: /convergence.*does not show/,
  },
  {
    claim: "a restored cluster keeps the old password",
    theme: "named logins",
    first: 104,
    edits: [
      [
        "operator/cluster/plan/restore/restore-job.ts",
        "rootPassword: null,\n      ...awaitingAuth",
        "...awaitingAuth",
      ],
    ],
    rule: /convergence.*root has/,
  },
  {
    claim: "the operator logs in only with passwords that it saved",
    theme: "logins",
    first: 4,
    edits: [
      [
        "operator/cluster/model/passwords.ts",
        "[...savedPasswords(secrets, cluster), ...given]",
        "given.length === 0 ? [] : savedPasswords(secrets, cluster)",
      ],
    ],
    rule: /convergence/,
  },
  {
    claim: "a version is accepted while a member is two minor versions behind",
    theme: "versions",
    first: 36,
    edits: [
      [
        "operator/cluster/plan/spec-acceptance.ts",
        "const skew = refuseVersionSkew(view, to);",
        "const skew = null;",
      ],
    ],
    rule: /versions: /,
  },
  {
    claim: "a cluster goes down a minor version without a task",
    theme: "versions",
    first: 38,
    edits: [
      [
        "operator/cluster/plan/spec-acceptance.ts",
        "minor < oldMinor && to !== downgradeTo",
        "to === ''",
      ],
    ],
    rule: /versions: .* nobody said so/,
  },
  {
    claim: "a restore also deletes the restored disk",
    theme: "restore",
    first: 2,
    edits: [
      [
        "operator/cluster/plan/restore/restore.ts",
        "const keeps = slotOf(view, firstMemberOf(view));",
        "const keeps = null;",
      ],
    ],
    rule: /only copy/,
  },
  {
    claim: "an operation that waits for a lost quorum blocks the recovery",
    theme: "quorum",
    first: 49,
    edits: [
      ["operator/cluster/plan/plan.ts", "planRecoveryPreemption(view, operation, next)", "null"],
    ],
    rule: /convergence/,
  },
  {
    claim: "the next healthy member goes before the last replacement votes",
    theme: "people",
    first: 43,
    edits: [
      [
        "operator/cluster/model/safe-copies.ts",
        "if (voters.length >= needed) return null;",
        "return null;",
      ],
    ],
    rule: /operator-13: \S+ was removed while it served/,
  },
  {
    claim: "the budget still counts a removed member, whose pod has left its selector",
    theme: "drains",
    first: 6,
    edits: [
      [
        "operator/cluster/objects/policies.ts",
        "selector: { matchLabels: selectorOf(name) },",
        'selector: { matchExpressions: [{ key: "quorate.io/role", operator: "NotIn", values: ["learner"] }] },',
      ],
      ["operator/cluster/model/budget.ts", " + lost.length", ""],
    ],
    rule: /operator-14: the eviction of \S+ leaves/,
  },
  {
    claim: "a drain may evict one member while the operator stops another",
    theme: "drains",
    first: 44,
    edits: [
      ["operator/cluster/plan/evictions.ts", "planReservation(view, budget, voter, admit) ?? ", ""],
    ],
    rule: /operator-14/,
  },
  {
    claim: "a drain may evict a member whose claim is being deleted",
    theme: "drains",
    first: 7,
    edits: [
      ["operator/cluster/model/budget.ts", "votersOnDeletedClaims(view).length > 0", "false"],
    ],
    rule: /operator-14: the eviction of \S+ takes its volume/,
  },
  {
    claim: "a restored journal counts as that of another owner",
    theme: "people",
    first: 4,
    edits: [
      [
        "operator/cluster/observe/observe.ts",
        "if (!belongsTo(map, cluster))",
        "if (map.metadata.ownerReferences === undefined)",
      ],
    ],
    rule: /convergence.*kv-journal belongs to another owner/,
  },
  {
    claim: "a task that is created again runs again",
    theme: "people",
    first: 8,
    edits: [
      ["operator/cluster/plan/tasks/task-records.ts", ": whyIsReplay(record, task);", ": null;"],
    ],
    rule: /once: the task \S+ runs again/,
  },
  {
    claim: "the default status of a task hides that it came with its cluster",
    theme: "people",
    first: 1,
    edits: [
      [
        "operator/cluster/plan/tasks/task-records.ts",
        "status?.phase === undefined",
        "status === undefined",
      ],
    ],
    rule: /once: the task \S+ came with its cluster/,
  },
  {
    claim: "the recovery of older claims waits for their quorum",
    theme: "people",
    first: 54,
    edits: [["operator/cluster/plan/lifecycle/bootstrap.ts", "planRecoveryTask(view) ?? (", "("]],
    rule: /convergence.*waiting for the operation Bootstrap.*found data from the cluster/,
  },
];
