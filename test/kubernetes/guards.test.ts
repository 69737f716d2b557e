/** Fires the guards against loss and outage that no other file here does. `support/guards.ts` lists them all. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { findCondition } from "../../operator/api/conditions.ts";
import type {
  QuorateBackup,
  QuorateBackupSchedule,
  QuorateTask,
} from "../../operator/api/gen/types.ts";
import type { ObjectRef } from "../../operator/kube/api.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_TASK,
  STATEFUL_SET,
} from "../../operator/kube/resources.ts";
import { until } from "../support/tools.ts";
import { api, eventually } from "./support/api.ts";
import { backupNames, completed, makeBackup, makeSchedule } from "./support/backups.ts";
import { ClusterUnderTest, type PodObject, nodeOtherThan } from "./support/cluster.ts";
import { loseDisk } from "./support/disks.ts";
import { IMAGE } from "./support/image.ts";
import { kubectl } from "./support/kubectl.ts";
import { NO_NODES, harm } from "./support/nodes.ts";
import { installOperator, operatorPods } from "./support/operator.ts";
import { Toolbox, createClaim } from "./support/toolbox.ts";
import { Witness } from "./support/witness.ts";

const STEP_MS_MAX = 180_000;
const ONE_BY_ONE = { concurrency: 1 };
const RESTORE = { restore: { from: { backupRef: { name: "early" } }, acknowledgeDataLoss: true } };
const SHELF = { pvc: { claimName: "shelf" } };
const NEW_TEMPLATE = { podTemplate: { metadata: { labels: { edited: "yes" } } } };

/** Raises the alarm CORRUPT at the member HOST for the member ID. */
const RAISE_ALARM = `
const [host, id] = process.argv.slice(1);
const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map((name) => require("node:fs").readFileSync("/tls/" + name));
const options = { host, port: 2379, path: "/v3/maintenance/alarm", method: "POST", ca, cert, key };
require("node:https").request(options, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1))
  .end(JSON.stringify({ action: "ACTIVATE", alarm: "CORRUPT", memberID: BigInt("0x" + id).toString() }));`;

function manifest(kind: string, metadata: object, spec: object): object {
  return { apiVersion: "quorate.io/v1alpha1", kind, metadata, spec };
}

function list(...items: object[]): object {
  return { apiVersion: "v1", kind: "List", items };
}

/** An admission policy that denies changes of this resource in the namespace, unless the expression holds. */
function freeze(namespace: string, resource: string, expression = "false"): object {
  const head = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name: namespace } };
  const matchConstraints = {
    namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": namespace } },
    resourceRules: [
      {
        apiGroups: ["*"],
        apiVersions: ["v1"],
        operations: ["UPDATE"],
        resources: [resource],
      },
    ],
  };
  const validations = [{ expression, message: "change freeze" }];
  return list(
    { ...head, kind: "ValidatingAdmissionPolicy", spec: { matchConstraints, validations } },
    {
      ...head,
      kind: "ValidatingAdmissionPolicyBinding",
      spec: { policyName: namespace, validationActions: ["Deny"] },
    },
  );
}

describe("the operator's guards", { concurrency: 2 }, () => {
  /** No test cuts these off. */
  let operatorNodes: string[];
  let node: string;

  before(async () => {
    await installOperator();
    operatorNodes = ((await operatorPods()) as PodObject[]).flatMap(
      ({ spec }) => spec.nodeName ?? [],
    );
    node = operatorNodes[0] ?? "";
  });

  describe("for a single member", ONE_BY_ONE, () => {
    const namespace = "e2e-guards-one";
    const at = (name: string): ObjectRef => ({ namespace, name });
    const task = (metadata: object = {}): object =>
      manifest(
        "QuorateTask",
        { ...at("reset"), ...metadata },
        { clusterRef: { name: "kv" }, ...RESTORE },
      );
    let spec: object;
    let cluster: ClusterUnderTest;
    let witness: Witness;

    before(async () => {
      const podTemplate = { spec: { nodeSelector: { "kubernetes.io/hostname": node } } };
      spec = { replicas: 1, version: IMAGE.tag, storage: { size: "1Gi" }, podTemplate };
      cluster = await ClusterUnderTest.create(namespace, spec);
      await createClaim(at("shelf"));
      const annotations = { "volume.kubernetes.io/selected-node": node };
      await api.mergePatch(PERSISTENT_VOLUME_CLAIM, at("shelf"), { metadata: { annotations } });
      await cluster.ready(STEP_MS_MAX);
      witness = await Witness.start(cluster.ref, { members: 1, node });
    });
    after(async () => await cluster.remove());

    /** Deletes the task "reset", and gives kubectl a file that has it. Resolves with the task's final "REASON: MESSAGE". */
    async function submit(file: object, ...words: string[]): Promise<string> {
      await api.delete(QUORATE_TASK, at("reset"));
      await kubectl([...words, "--filename=-"], file);
      const hasEnded = (found: QuorateTask | null): boolean =>
        found?.status?.completedAt !== undefined;
      const ended = await eventually(
        "the task ends",
        QUORATE_TASK,
        at("reset"),
        hasEnded,
        2 * STEP_MS_MAX,
      );
      await cluster.ready(STEP_MS_MAX);
      return `${ended?.status?.conditions?.[0]?.reason}: ${ended?.status?.message}`;
    }

    it("let a backup that reuses its name take a new snapshot", async () => {
      await makeBackup(at("early"), SHELF);
      const first = await completed(at("early"), STEP_MS_MAX);
      await kubectl(["delete", "quoratebackup", "early", "--namespace", namespace]);
      await witness.writes(20);
      await makeBackup(at("early"), SHELF);
      const second = await completed(at("early"), STEP_MS_MAX);
      assert.ok(Number(second.status?.revision) > Number(first.status?.revision));
    });

    it("take no snapshot for a backup from Velero without a record, and do not restore it", async () => {
      const metadata = { ...at("copy"), labels: { "velero.io/restore-name": "monday" } };
      const copy = manifest("QuorateBackup", metadata, {
        clusterRef: { name: "kv" },
        destination: SHELF,
      });
      await kubectl(["create", "--filename=-"], copy);
      await assert.rejects(completed(at("copy"), STEP_MS_MAX), /no new snapshot was taken/);
      const lives = await cluster.lives();
      const restore = { from: { backupRef: { name: "copy" } }, acknowledgeDataLoss: true };
      await assert.rejects(
        cluster.task("unusable", { restore }, STEP_MS_MAX),
        /Error: unusable: .*copy/,
      );
      assert.deepEqual(await cluster.lives(), lives);
    });

    it("refuse to replace the only voter", async () => {
      const replacing = cluster.task("replace", { replaceMember: { member: "kv-0" } }, STEP_MS_MAX);
      await assert.rejects(replacing, /has the only copy of the data/);
    });

    it("refuse a restore that comes in one file with its cluster", async () => {
      await cluster.unmake();
      await eventually("the pod is gone", POD, cluster.pod(0), (pod) => pod === null, STEP_MS_MAX);
      const file = list(manifest("QuorateCluster", cluster.ref, spec), task());
      assert.match(await submit(file, "apply"), /^NotRepeated: .*together with its cluster/);
      await witness.writes(20);
      await witness.assertTrue();
    });

    it("repeat a restore for a script, but not for a GitOps tool", async () => {
      const incarnation = async (): Promise<number> =>
        (await cluster.get()).status?.incarnation ?? 0;
      const first = await incarnation();
      for (const verb of ["create", "apply"]) assert.match(await submit(task(), verb), /^Complete/);
      // These restores have erased what the first witness wrote.
      await witness.stop();
      witness = await Witness.start(cluster.ref, { members: 1, node });
      const flux = ["apply", "--server-side", "--field-manager=kustomize-controller"];
      assert.match(await submit(task(), ...flux), /^NotRepeated: .*quorate\.io\/allow-repeat/);
      await witness.writes(20);
      await witness.assertTrue();
      await witness.stop();
      const annotations = { "quorate.io/allow-repeat": "true" };
      assert.match(await submit(task({ annotations }), ...flux), /^Complete/);
      assert.equal(await incarnation(), first + 3);
    });

    it("start no empty cluster in place of one that has lost its only disk", async () => {
      await loseDisk(cluster, 0);
      await cluster.says(/^DataLost: .*the disks of all members are empty/);
    });

    it("let a schedule rest while its cluster hibernates", async () => {
      await cluster.patch({ replicas: 0 });
      await makeSchedule(at("often"), SHELF);
      const rests = (found: QuorateBackupSchedule | null): boolean =>
        findCondition(found?.status?.conditions, "Ready")?.reason === "Hibernating";
      await eventually("it rests", QUORATE_BACKUP_SCHEDULE, at("often"), rests, STEP_MS_MAX);
      assert.deepEqual(await backupNames(namespace), ["copy", "early"]);
    });

    it("start no second cluster if the first disk is lost during the bootstrap", async () => {
      const isUnfinished = "!object.?data.?journal.orValue('').contains('seed-0 started cluster')";
      const policy = freeze(namespace, "configmaps", isUnfinished);
      await kubectl(["apply", "--filename=-"], policy);
      const seed = await cluster.sibling("seed", spec);
      await seed.says(/^Refused: .*change freeze/);
      await loseDisk(seed, 0);
      await kubectl(["delete", "--filename=-"], policy);
      await seed.says(/^SeedLost/);
      await seed.unmake();
    });

    it("take no object of another owner", async () => {
      await kubectl([
        "create",
        "configmap",
        "other-journal",
        "--from-literal=a=b",
        "--namespace",
        namespace,
      ]);
      const other = await cluster.sibling("other", spec);
      await other.says(/^ForeignObject: .*other-journal/);
      assert.equal(await api.get(STATEFUL_SET, at("other")), null);
    });
  });

  describe("for three members", ONE_BY_ONE, () => {
    const namespace = "e2e-guards-three";
    const at = (name: string): ObjectRef => ({ namespace, name });
    const inNamespace = (...words: string[]): Promise<string> =>
      kubectl([...words, "--namespace", namespace]);
    const hostOf = (name: string): string => `${name}.kv-peers.${namespace}.svc.cluster.local`;
    let cluster: ClusterUnderTest;
    let witness: Witness;
    let box: Toolbox;

    before(async () => {
      const storage = { size: "1Gi", retention: { onScaleIn: "Retain" } };
      cluster = await ClusterUnderTest.create(namespace, { replicas: 3, storage });
      await cluster.ready(2 * STEP_MS_MAX);
      [witness, box] = await Promise.all([
        Witness.start(cluster.ref, { members: 3, node }),
        Toolbox.start(cluster.ref),
      ]);
    });
    after(async () => await cluster.remove());

    /** Asserts that no member is restarted or replaced before the cluster is ready again. */
    async function undisturbed(act: () => Promise<void>): Promise<void> {
      const earlier = [await cluster.lives(), await cluster.ids()];
      await act();
      await cluster.ready(STEP_MS_MAX);
      assert.deepEqual([await cluster.lives(), await cluster.ids()], earlier);
    }

    it("restart no member while another one may be getting evicted, and let a task pass a late rollout", () =>
      undisturbed(async () => {
        await inNamespace("wait", "pdb/kv", "--for=jsonpath={.status.disruptionsAllowed}=1");
        // Kubernetes records the eviction in the budget, for two minutes, before it checks the UID.
        await assert.rejects(api.evict(cluster.pod(0), { uid: "another" }), /precondition/i);
        await cluster.patch(NEW_TEMPLATE);
        await cluster.says(/^AwaitEviction/);
        const read = (): Promise<string> =>
          inNamespace("get", "configmap/kv-journal", "-o=jsonpath={.data.journal}");
        // In place of ten minutes of waiting.
        const journal = (await read()).replace(/(?<="deadline": ?")\d{4}/, "2000");
        await api.mergePatch(CONFIG_MAP, at("kv-journal"), { data: { journal } });
        await cluster.task("move", { moveLeader: {} }, STEP_MS_MAX);
        assert.match(await read(), /another operation took over/);
        await cluster.patch({ podTemplate: null });
      }));

    it("refuse a recovery while there is a quorum", () =>
      undisturbed(async () => {
        const recoverQuorum = { survivor: "kv-0", acknowledgeDataLoss: true };
        await assert.rejects(
          cluster.task("recover", { recoverQuorum }, STEP_MS_MAX),
          /the cluster has a quorum/,
        );
      }));

    it("stop at a journal that they cannot read, and rebuild a lost one", () =>
      undisturbed(async () => {
        await api.mergePatch(CONFIG_MAP, at("kv-journal"), { data: { journal: "{" } });
        await cluster.says(/^JournalUnreadable/);
        await api.delete(CONFIG_MAP, at("kv-journal"));
      }));

    it("restart no member outside the update window", () =>
      undisturbed(async () => {
        const day = new Date(Date.now() + 3 * 86_400_000).toUTCString().slice(0, 3);
        await cluster.patch({ ...NEW_TEMPLATE, update: { windows: [`${day} 02:00-03:00`] } });
        await cluster.says(/waiting for the next update window/);
        await cluster.patch({ podTemplate: null, update: null });
      }));

    it("restart no member while a backup runs", () =>
      undisturbed(async () => {
        // This claim never gets a volume, so the backup's Job waits.
        const spec = {
          storageClassName: "",
          accessModes: ["ReadWriteOnce"],
          resources: { requests: { storage: "1Gi" } },
        };
        await kubectl(["create", "--filename=-"], {
          apiVersion: "v1",
          kind: "PersistentVolumeClaim",
          metadata: at("shelf"),
          spec,
        });
        await makeBackup(at("slow"), SHELF);
        const runs = (found: QuorateBackup | null): boolean => found?.status?.phase === "Running";
        await eventually("the backup runs", QUORATE_BACKUP, at("slow"), runs, STEP_MS_MAX);
        await cluster.patch(NEW_TEMPLATE);
        await cluster.says(/^AwaitBackup/);
        await cluster.patch({ podTemplate: null });
        await cluster.ready(STEP_MS_MAX);
        await api.delete(QUORATE_BACKUP, at("slow"));
      }));

    it("restart no member while Kubernetes refuses its template", () =>
      undisturbed(async () => {
        await kubectl(["apply", "--filename=-"], freeze(namespace, "statefulsets"));
        const isFrozen = (): Promise<boolean> =>
          inNamespace("annotate", "statefulset/kv", "a=b", "--dry-run=server").then(
            () => false,
            () => true,
          );
        await until("the policy applies", STEP_MS_MAX, isFrozen, 500);
        await cluster.patch(NEW_TEMPLATE);
        await cluster.says(/^Refused: .*change freeze/);
        await cluster.patch({ podTemplate: null });
        await cluster.ready(STEP_MS_MAX);
        await kubectl(["delete", "--filename=-"], freeze(namespace, "statefulsets"));
      }));

    it("give members no certificate that they cannot use", () =>
      undisturbed(async () => {
        const files = ["tls.crt", "tls.key", "ca.crt"].map((key) => `--from-literal=${key}=text`);
        await inNamespace("create", "secret", "generic", "wrong", ...files);
        await cluster.patch({ tls: { client: { issuer: { secretRef: { name: "wrong" } } } } });
        await cluster.says(/^RefusedCertificate: .*wrong/);
        await box.ctl("get", "key", "--command-timeout=30s");
        await cluster.patch({ tls: null });
      }));

    it("add no member beside a learner that they do not know", () =>
      undisturbed(async () => {
        const added = await box.ctl(
          "member",
          "add",
          "stranger",
          "--learner",
          `--peer-urls=https://${hostOf("stranger")}:2380`,
          "--command-timeout=30s",
        );
        await cluster.patch({ replicas: 5 });
        await cluster.says(/^Stranger/);
        assert.equal(await api.get(POD, cluster.pod(3)), null);
        await cluster.patch({ replicas: 3 });
        await box.ctl(
          "member",
          "remove",
          /Member +(\w+)/.exec(added)?.[1] ?? "",
          "--command-timeout=30s",
        );
      }));

    it("restart no member during an alarm, and replace none for a false one", () =>
      undisturbed(async () => {
        await cluster.patch({ repair: { mode: "Manual" } });
        await cluster.ready(STEP_MS_MAX);
        const [member] = await cluster.members();
        await box.run("node", "-e", RAISE_ALARM, hostOf("kv-1"), member?.id ?? "");
        await cluster.patch(NEW_TEMPLATE);
        await cluster.says(/^AwaitAlarms: .*CORRUPT/);
        await cluster.patch({ podTemplate: null, repair: null });
      }));

    it("say why Kubernetes rejects a pod", () =>
      undisturbed(async () => {
        await inNamespace("create", "quota", "small", "--hard=pods=1");
        await inNamespace("wait", "quota/small", "--for=jsonpath={.status.used.pods}");
        await cluster.patch({ replicas: 5 });
        await cluster.says(/^PodRejected: .*kv-3.*exceeded quota: small/);
        await cluster.patch({ replicas: 3 });
        await cluster.ready(STEP_MS_MAX);
        await inNamespace("delete", "quota", "small");
        // The StatefulSet creates a claim before its pod, and the status lists retained claims.
        for (const ordinal of [3, 4])
          await api.delete(PERSISTENT_VOLUME_CLAIM, cluster.claim(ordinal));
        await cluster.until(
          "it lists three",
          ({ status }) => status?.members?.length === 3,
          STEP_MS_MAX,
        );
      }));

    it("neither fence, restart, nor remove a second member while one is fenced", async () => {
      const earlier = [await cluster.ids(), Object.values(await cluster.lives()).slice(1)];
      const fence = (names: string): Promise<string> =>
        inNamespace("annotate", "--overwrite", "qc/kv", `quorate.io/fenced-members=${names}`);
      await fence("kv-0,kv-1");
      await cluster.says(/^SpecRefused: .*kv-1 cannot be fenced/);
      await fence("kv-0");
      await cluster.patch({ ...NEW_TEMPLATE, replicas: 1 });
      await cluster.says(/^AwaitMembers: .*kv-0 is not healthy/);
      await witness.writes(20);
      await cluster.patch({ podTemplate: null, replicas: 3 });
      await fence("");
      await cluster.ready(STEP_MS_MAX);
      assert.deepEqual(
        [await cluster.ids(), Object.values(await cluster.lives()).slice(1)],
        earlier,
      );
    });

    it(
      "do not force the deletion of a voter's pod on a silent node",
      { skip: NO_NODES },
      async () => {
        const silent = await nodeOtherThan(...operatorNodes);
        const ordinal = (await cluster.members()).findIndex((member) => member.node === silent);
        const uid = (await api.get(POD, cluster.pod(ordinal)))?.metadata.uid;
        await cluster.patch({ repair: { notReadyAfter: "1m" } });
        await harm("cut", silent);
        try {
          await api.delete(POD, cluster.pod(ordinal), { gracePeriodSeconds: 1 });
          await cluster.says(/^PodNotStopped/);
          assert.equal((await api.get(POD, cluster.pod(ordinal)))?.metadata.uid, uid);
        } finally {
          await harm("join", silent);
        }
        await cluster.patch({ repair: null });
        await cluster.ready(STEP_MS_MAX);
      },
    );

    it("finish a removal despite a newer spec, and do not erase a retained volume for a new member", async () => {
      await api.mergePatch(POD, cluster.pod(1), { metadata: { finalizers: ["example.org/hold"] } });
      await cluster.patch({ replicas: 1 });
      await cluster.says(/^AwaitPodGone: .*kv-1/);
      const retained = await api.get(PERSISTENT_VOLUME_CLAIM, cluster.claim(1));
      await cluster.patch({ replicas: 3 });
      await cluster.says(/^AwaitPodGone: .*kv-1/);
      await api.mergePatch(POD, cluster.pod(1), { metadata: { finalizers: null } });
      await cluster.says(/^RetainedClaim: .*data-kv-1/);
      assert.match(await inNamespace("get", "configmap/kv-journal", "-o=json"), /kv-1 was removed/);
      const { uid, deletionTimestamp } =
        (await api.get(PERSISTENT_VOLUME_CLAIM, cluster.claim(1)))?.metadata ?? {};
      assert.deepEqual([uid, deletionTimestamp], [retained?.metadata.uid, undefined]);
    });

    it("have lost no acknowledged write", async () => {
      await witness.writes(20);
      await witness.assertTrue();
    });
  });
});
