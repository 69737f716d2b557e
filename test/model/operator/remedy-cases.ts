/** For each remedy that the operator recommends: the problems that lead to it, and what a person who follows it does. */
import type { QuorateClusterSpec } from "../../../operator/api/gen/types.ts";
import type { REMEDIES } from "../../../operator/cluster/model/remedies.ts";
import { RETRY_ANNOTATION } from "../../../operator/cluster/plan/rollout/rollout-rollback.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  SERVICE,
  STORAGE_CLASS,
} from "../../../operator/kube/resources.ts";
import { Company } from "./company.ts";
import { releaseAsTold } from "./decider.ts";
import { DISASTER_CASES } from "./disaster/remedy-cases.ts";
import { ACCESS_CASES } from "./access-remedy-cases.ts";
import * as calls from "./failing-calls.ts";
import * as problems from "./problems.ts";
import {
  type Problem,
  type Step,
  at,
  createAgain,
  deleteDisks,
  limited,
  restartPods,
  sizeOf,
} from "./problems.ts";
import { CLUSTER } from "./sandbox.ts";
import { SEED_CASES } from "./set-aside.ts";
import { MINUTE, lineageOf } from "./settled.ts";
import * as storage from "./storage-problems.ts";
import { discardHistoryAsTold, fillWithHistory } from "./theme-history.ts";
import { deleteKeys } from "./theme-space.ts";

type Remedies = typeof REMEDIES;

export interface Case<Name extends keyof Remedies = keyof Remedies> {
  readonly problem: Problem;
  /** The names that the advice must have. */
  readonly about?: Parameters<Remedies[Name]>;
  readonly follow: Step;
  /** The remedy says that the data are given up. */
  readonly losesData?: true;
}

const edit =
  (spec: object): Step =>
  (sandbox) =>
    sandbox.edit(spec as QuorateClusterSpec);

/** Changes the spec in steps, each when the one before is carried out. */
const edits =
  (...specs: readonly object[]): Step =>
  async (sandbox) => {
    for (const spec of specs) {
      sandbox.edit(spec as QuorateClusterSpec);
      await sandbox.time.until("carried out", 10 * MINUTE, () =>
        sandbox.isSettled(sandbox.cluster.spec.replicas ?? 3),
      );
    }
  };

const replace =
  (...members: readonly string[]): Step =>
  async (sandbox) => {
    for (const member of members) {
      const name = `replace-${member}`;
      sandbox.task(name, { replaceMember: { member } });
      await sandbox.time.until(
        name,
        10 * MINUTE,
        () => sandbox.taskStatus(name)?.phase === "Complete",
      );
    }
  };

/** Runs the task `moveVolumes` in place of the one that has failed, after a step that prepares it. */
const move =
  (prepare: Step = () => {}, moveVolumes = {}): Step =>
  async (sandbox) => {
    await prepare(sandbox);
    if (sandbox.taskStatus("first") !== undefined)
      sandbox.api.store.delete(QUORATE_TASK, at("first"));
    await sandbox.time.run(MINUTE);
    sandbox.task("move", { moveVolumes });
    const isComplete = (): boolean => sandbox.taskStatus("move")?.phase === "Complete";
    await sandbox.time.until("the move", 10 * MINUTE, isComplete);
  };

const restore: Step = (sandbox) => {
  problems.shelve(sandbox);
  sandbox.task("restore", { restore: { from: problems.SHELVED, acknowledgeDataLoss: true } });
};

const recover =
  (survivor: string): Step =>
  (sandbox) =>
    sandbox.task("recover", { recoverQuorum: { survivor, acknowledgeDataLoss: true } });

/** Kubernetes does the same to the pods of a node that is deleted, or is out of service. */
const forcePodDeletion: Step = ({ api }) =>
  void api.store.delete(POD, at("kv-1"), { gracePeriodSeconds: 0 });

const createClass =
  (name: string): Step =>
  ({ api }) => {
    const made = { apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata: { name } };
    api.store.create(STORAGE_CLASS, made, "person");
  };

const endHindrances: Step = ({ world }) => world.hindrances.clear();

const shrinkData: Step = ({ world }) => {
  for (const id of world.sizes.keys()) world.sizes.set(id, 10);
};
const deleteJournal: Step = ({ api }) => void api.store.delete(CONFIG_MAP, at("kv-journal"));
const putSecret: Step = (sandbox) => new Company().put(sandbox, "elsewhere");
const followEtcd = edit({ follow: { cluster: null, etcd: { endpoints: problems.ENDPOINTS } } });

export const CASES: { readonly [Name in keyof Remedies]: readonly [Case<Name>, ...Case<Name>[]] } =
  {
    raiseMemory: [
      { problem: problems.outOfMemory, follow: edit(limited("1Gi")) },
      { problem: problems.manyKeys, follow: edit(limited("1Gi")) },
    ],
    raiseHeap: [
      {
        problem: { ...problems.manyKeys, spec: problems.heapOf(256) },
        follow: edit(problems.heapOf(512)),
      },
    ],
    shrinkKeys: [
      { problem: problems.manyKeys, follow: ({ world }) => void (world.memoryBytes /= 2) },
      { problem: storage.quotaBelowData, follow: shrinkData },
    ],
    deleteKeys: [{ problem: problems.full(), follow: ({ world }) => void deleteKeys(world) }],
    discardHistory: [
      {
        problem: {
          spec: { server: { autoCompaction: { retention: "0" } } },
          later: (sandbox) => fillWithHistory(sandbox, 1),
        },
        about: [CLUSTER],
        follow: (sandbox) => void discardHistoryAsTold(sandbox),
      },
    ],
    removeOtherFiles: [{ problem: calls.fullDisks(), follow: endHindrances }],
    deletePrefixKeys: [{ problem: calls.fullPrefix, follow: endHindrances }],
    raiseReachedLimit: [{ problem: calls.fullPrefix, follow: edit(calls.limitOf("2Mi")) }],
    bringBackMembers: [{ problem: calls.cutMajority, follow: ({ world }) => world.cut.clear() }],
    renewCertificate: [
      {
        problem: calls.expiredCertificate,
        about: ["servers"],
        follow: calls.renewCertificate,
      },
    ],
    resume: [{ problem: calls.expiredWhilePaused, follow: edit({ paused: false }) }],
    uncordonNode: [{ problem: calls.drainedNode, follow: ({ world }) => world.cordoned.clear() }],
    raiseVolumeSize: [
      { problem: problems.full(), follow: edit(sizeOf("16Gi")) },
      { problem: calls.fullDisks(), follow: edit(sizeOf("16Gi")) },
    ],
    raiseQuota: [
      {
        problem: problems.full({ server: { quotaBackend: "1Gi" } }),
        follow: edit({ server: { quotaBackend: "2Gi" } }),
      },
      { problem: storage.quotaBelowData, follow: edit({ server: { quotaBackend: "2Gi" } }) },
    ],
    awaitQuota: [{ problem: storage.fullAndEnlarged, follow: () => {} }],
    repairAutomatically: [
      {
        problem: problems.full({ repair: { mode: "Manual" } }, 98),
        follow: edit({ repair: { mode: "Automatic" } }),
      },
    ],
    createStorageClass: [
      { problem: problems.unknownClass, about: ["fast"], follow: createClass("fast") },
    ],
    createDefaultClass: [{ problem: problems.noDefaultClass, follow: createClass("standard") }],
    applyWithAnotherClass: [
      {
        problem: problems.unknownClass,
        follow: createAgain({ storage: { size: "8Gi", storageClassName: "standard" } }),
      },
    ],
    taintNode: [{ problem: problems.deadNode, about: ["node-kv-1"], follow: forcePodDeletion }],
    deleteNode: [{ problem: problems.deadNode, about: ["node-kv-1"], follow: forcePodDeletion }],
    forcePodDeletion: [{ problem: problems.deadNode, about: ["kv-1"], follow: forcePodDeletion }],
    replaceMember: [
      { problem: problems.deadNode, about: ["kv", "kv-1"], follow: replace("kv-1") },
      { problem: calls.drainedNode, about: ["kv", "kv-1"], follow: replace("kv-1") },
      { problem: calls.slowMember, about: ["kv", "kv-1"], follow: replace("kv-1") },
      { problem: storage.lostNode, about: ["kv", "kv-1"], follow: storage.replaceAndSpread },
      { problem: problems.retainedClaim, about: ["kv", "kv-1"], follow: replace("kv-1") },
    ],
    addNodeForVolume: [{ problem: storage.lostNode, follow: storage.bringBackNode }],
    freeNode: [
      { problem: storage.takenNode, about: ["data-kv-1", "kv-1"], follow: storage.freeNode },
    ],
    removeFinalizer: [
      {
        problem: problems.keptPod,
        follow: ({ api }) =>
          void api.store.mergePatch(POD, at("kv-0"), { metadata: { finalizers: null } }, "person"),
      },
    ],
    createAgain: [{ problem: problems.lostFirstDisk, follow: createAgain({ replicas: 3 }) }],
    chooseAnotherSource: [
      {
        problem: problems.damagedSource,
        follow: edit({ bootstrap: { restoreFrom: problems.SHELVED } }),
      },
    ],
    ...DISASTER_CASES,
    ...ACCESS_CASES,
    ...SEED_CASES,
    createWithoutClaims: [
      {
        problem: problems.divergedStandby,
        follow: createAgain(problems.STANDBY, "without claims"),
        losesData: true,
      },
    ],
    createFromVolumeSnapshot: [
      {
        problem: problems.volumeSnapshotInPlace,
        follow: createAgain(
          { bootstrap: { restoreFrom: problems.VOLUME_SNAPSHOT_SOURCE } },
          "without claims",
        ),
      },
    ],
    restoreIntoNewCluster: [
      {
        problem: problems.edited({ version: "2.0.0" }),
        follow: async (sandbox) => {
          problems.shelve(sandbox);
          await createAgain(
            { version: "2.0.0", bootstrap: { restoreFrom: problems.SHELVED } },
            "without claims",
          )(sandbox);
        },
      },
    ],
    restoreBackup: [
      { problem: problems.lostOnlyDisk, follow: restore },
      { problem: problems.twoHistories, follow: restore },
      { problem: problems.emptySurvivor, follow: restore },
      { problem: problems.emptyCopy, follow: restore },
    ],
    deleteForeignClaims: [{ problem: problems.mixedDisks, follow: deleteDisks("kv-2") }],
    releaseHold: [
      {
        problem: problems.twoHistories,
        about: ["kv", "data", "quorate.io/released-mismatch="],
        follow: async (sandbox) => {
          releaseAsTold(sandbox);
          await replace("kv-1")(sandbox);
        },
      },
    ],
    deleteRetainedClaim: [{ problem: storage.retainedByPolicy, follow: deleteDisks("kv-1") }],
    deleteForeignObject: [
      {
        problem: problems.foreignService,
        follow: ({ api }) => void api.store.delete(SERVICE, at("kv-client")),
      },
    ],
    restoreJournal: [{ problem: problems.editedJournal, follow: problems.undoJournalEdit }],
    deleteJournal: [
      {
        problem: problems.editedJournal,
        follow: deleteJournal,
      },
    ],
    removeStranger: [
      {
        problem: problems.stranger,
        follow: (sandbox) => {
          const lineage = lineageOf(sandbox);
          lineage.reseat(
            lineage.seats.filter(({ learner }) => !learner),
            sandbox.world.running(lineage),
          );
        },
      },
    ],
    createReplaceTask: [
      { problem: problems.lostDiskByHand, follow: replace("kv-1") },
      { problem: problems.needlessRecovery, follow: replace("kv-1") },
    ],
    replaceWrongMembers: [{ problem: problems.twoHistories, follow: replace("kv-1") }],
    addMembers: [
      {
        problem: problems.replacedOnlyVoter,
        follow: async (sandbox) => {
          await edits({ replicas: 3 })(sandbox);
          await replace("kv-0")(sandbox);
        },
      },
    ],
    renameTask: [{ problem: problems.repeatedTask, follow: replace("kv-1") }],
    allowRepeat: [
      {
        problem: problems.repeatedTask,
        about: ["quorate.io/allow-repeat"],
        follow: async (sandbox) => {
          const annotations = { "quorate.io/allow-repeat": "true" };
          sandbox.api.store.delete(QUORATE_TASK, at("first"));
          sandbox.task("first", { replaceMember: { member: "kv-1" } }, { annotations });
          const isDone = (): boolean => sandbox.taskStatus("first")?.phase === "Complete";
          await sandbox.time.until("it has run again", 10 * MINUTE, isDone);
        },
      },
    ],
    correctSpec: [
      { problem: problems.brokenVersion, follow: edit({ version: "1.4.4" }) },
      { problem: problems.brokenVersion, follow: edit({ version: "1.4.2" }) },
    ],
    retryRollout: [
      {
        problem: problems.brokenVersion,
        about: [RETRY_ANNOTATION],
        follow: ({ api, world }) => {
          world.broken.clear();
          const metadata = { annotations: { [RETRY_ANNOTATION]: "again" } };
          api.store.mergePatch(QUORATE_CLUSTER, at(CLUSTER), { metadata }, "person");
        },
      },
    ],
    goToVersion: [
      {
        problem: problems.edited({ version: "1.6.0" }),
        about: ["1.5"],
        follow: edits({ version: "1.5.0" }, { version: "1.6.0" }),
      },
    ],
    allowDowngrade: [
      {
        problem: problems.edited({ version: "1.3.0" }),
        follow: (sandbox) => sandbox.task("down", { downgrade: { version: "1.3.0" } }),
      },
    ],
    useSupportedVersion: [
      {
        problem: { spec: { version: "0.4.0" } },
        about: ["0.5.0"],
        follow: edit({ version: "0.5.0" }),
      },
    ],
    useEarlierOperator: [
      {
        problem: { spec: { version: "0.5.0" }, later: problems.movedByOtherOperator("0.4.0") },
        about: ["0.5.0"],
        follow: problems.movedByOtherOperator("0.5.0"),
      },
    ],
    setVersion: [{ problem: problems.allowedDowngrade, follow: edit({ version: "1.3.0" }) }],
    useLayout: [
      {
        problem: problems.edited({ layoutRevision: "v99" }),
        about: ["v1"],
        follow: edit({ layoutRevision: "v1" }),
      },
    ],
    correctTimeZone: [
      {
        problem: problems.edited({ update: { timeZone: "Europe/Berln" } }),
        follow: edit({ update: { timeZone: "Europe/Berlin" } }),
      },
    ],
    raisePrefixLimit: [
      {
        problem: problems.edited({ server: { prefixLimits: [{ prefix: "/a/", size: "100m" }] } }),
        follow: edit({ server: { prefixLimits: [{ prefix: "/a/", size: "100Mi" }] } }),
      },
    ],
    restartPods: [
      {
        problem: problems.tlsByHand,
        // The advice comes again for the second restart.
        follow: async (sandbox) => {
          for (let round = 0; round < 2; round++) await restartPods(sandbox);
        },
      },
      { problem: calls.fullOutsideWindow, follow: restartPods },
    ],
    refusePlaintext: [
      {
        problem: problems.edited({ unsafe: { plaintext: false, acceptPlaintext: true } }),
        about: ["https://kv-client.data.svc:2379"],
        follow: edit({ unsafe: { acceptPlaintext: false } }),
      },
    ],
    useOwnCa: [
      {
        problem: problems.publicPeerCertificate,
        follow: (sandbox) => new Company().put(sandbox, "peers"),
      },
    ],
    nameCaSecret: [
      {
        problem: problems.issuerWithoutCa,
        about: ["client"],
        follow: edit({
          tls: { client: { issuer: { certManager: { caSecretRef: { name: "company-ca" } } } } },
        }),
      },
    ],
    removeRefusal: [{ problem: problems.refusedGrowth, follow: ({ api }) => api.faults.clear() }],
    setSizeBack: [{ problem: problems.refusedGrowth, follow: edit(sizeOf("8Gi")) }],
    setPossibleSize: [
      { problem: problems.infeasibleGrowth, follow: edit(sizeOf("16Gi")) },
      { problem: problems.infeasibleGrowth, follow: edit(sizeOf("8Gi")) },
    ],
    replaceForSize: [{ problem: problems.fixedVolumes, about: ["kv"], follow: move() }],
    moveVolumes: [{ problem: problems.edited(sizeOf("4Gi")), about: ["kv"], follow: move() }],
    cancelTask: [
      {
        problem: problems.taskBehindMove,
        about: ["kv", "move"],
        follow: async (sandbox) => {
          sandbox.api.store.delete(QUORATE_TASK, at("move"));
          sandbox.edit(sizeOf("8Gi"));
          const hasRun = (): boolean => sandbox.taskStatus("first")?.phase === "Complete";
          await sandbox.time.until("the task has run", 10 * MINUTE, hasRun);
        },
      },
    ],
    makeDataFit: [
      { problem: problems.tooLargeToMove, follow: move(edit(sizeOf("7Gi"))) },
      { problem: problems.tooLargeToMove, follow: move(shrinkData) },
    ],
    makeRoomForMove: [
      {
        problem: problems.noNodeForMove,
        follow: move(edit({ scheduling: { hosts: "Preferred" } })),
      },
    ],
    reopenNode: [{ problem: storage.moveBesideCordon, follow: move(storage.uncordon) }],
    chooseWiderClass: [
      {
        problem: storage.moveIntoOneZone,
        follow: move(edit({ storage: { storageClassName: "wide" } })),
      },
    ],
    allowLessSpread: [
      {
        problem: storage.moveIntoOneZone,
        about: ["kv"],
        follow: move(undefined, { allowLessSpread: true }),
      },
    ],
    deleteClaimBeforeMove: [
      {
        problem: problems.retainedBeforeMove,
        follow: move(({ api }) => void api.store.delete(PERSISTENT_VOLUME_CLAIM, at("data-kv-1"))),
      },
    ],
    setAttributesClass: [
      {
        problem: problems.infeasibleAttributes,
        follow: edit({ storage: { volumeAttributesClassName: "silver" } }),
      },
    ],
    restartForVolumes: [
      {
        problem: problems.volumeInUse,
        follow: async (sandbox) => {
          const resized = { conditions: [], phase: "Bound", capacity: { storage: "16Gi" } };
          await restartPods(sandbox);
          // The kubelet grows the file system when it mounts the volume.
          sandbox.api.setStatus(PERSISTENT_VOLUME_CLAIM, at("data-kv-0"), resized);
        },
      },
    ],
    followAnother: [
      {
        problem: problems.following({ cluster: { clusterRef: { name: CLUSTER } } }),
        follow: followEtcd,
      },
    ],
    createFollowed: [
      {
        problem: problems.following({ cluster: { clusterRef: { name: "main" } } }),
        follow: problems.createMain,
      },
      { problem: problems.followingWithSecret(null), follow: putSecret },
    ],
    addSecretKeys: [
      { problem: problems.followingWithSecret({ "tls.crt": "only this" }), follow: putSecret },
    ],
    correctFollow: [
      {
        problem: problems.wrongSource,
        follow: edit({ follow: { etcd: { endpoints: ["http://10.1.0.2:2379"] } } }),
      },
    ],
    demote: [
      {
        problem: problems.frozen,
        about: ["kv"],
        follow: edit({ follow: { cluster: { endpoints: problems.ENDPOINTS } } }),
      },
    ],
    growToThree: [
      {
        problem: problems.deletedClaimByHand(1),
        follow: async (sandbox) => {
          sandbox.edit({ replicas: 3 });
          await sandbox.time.until("three", 10 * MINUTE, () => sandbox.world.isWhole(3));
          await replace("kv-0")(sandbox);
        },
      },
    ],
    replaceEach: [
      { problem: problems.deletedClaimByHand(3), about: ["kv"], follow: replace("kv-0") },
    ],
    recoverQuorum: [{ problem: problems.lostQuorum, about: ["kv-2"], follow: recover("kv-2") }],
    recoverCommand: [
      { problem: problems.keptMinority, about: ["kv", "data", "kv-0"], follow: recover("kv-0") },
    ],
    recoverWithAnother: [{ problem: problems.emptySurvivor, follow: recover("kv-2") }],
    beginEmpty: [
      {
        problem: problems.emptyCopy,
        about: ["kv-journal"],
        follow: deleteJournal,
        losesData: true,
      },
    ],
    installGatewayApi: [
      {
        problem: problems.edited(problems.behindGateway("kv.example.com")),
        follow: problems.installGatewayApi,
      },
    ],
    addHostName: [
      { problem: problems.routeByAddress, follow: edit(problems.behindGateway("kv.example.com")) },
    ],
    acceptChange: [
      {
        problem: problems.meddlingWebhook,
        follow: edit({ clientService: { spec: { sessionAffinity: "None" } } }),
      },
    ],
    exemptObject: [
      { problem: problems.meddlingWebhook, follow: ({ api }) => void (api.faults.hook = () => {}) },
    ],
  };
