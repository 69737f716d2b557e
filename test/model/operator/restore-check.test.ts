/** The check of a snapshot before a restore in place: the members run until it has succeeded, and it leaves nothing behind. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP,
  QUORATE_TASK,
} from "../../../operator/kube/resources.ts";
import type { QuorateBackup } from "../../../operator/api/gen/types.ts";
import type { Job } from "../../../operator/backup/objects.ts";
import type { KubeApi } from "../../../operator/kube/api.ts";
import { endJob, flagOf, purposeOf, strandPod } from "./jobs.ts";
import { SPARE_NODE } from "./restores.ts";
import { CLUSTER, Sandbox } from "./sandbox.ts";
import { MINUTE, lineageOf, settled } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const CHANGING: ReadonlySet<string> = new Set([
  "create",
  "update",
  "apply",
  "applyStatus",
  "delete",
]);

function restoreFrom(sandbox: Sandbox, name: string, path: string): void {
  const from = { pvc: { claimName: "shelf", path } };
  sandbox.task(name, { restore: { from, acknowledgeDataLoss: true } });
}

function shelve({ api }: Sandbox): void {
  const metadata = { name: "shelf", namespace: NAMESPACE };
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
  api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
}

function jobs({ api }: Sandbox, purpose: string): Job[] {
  const all = api.store.all(JOB) as unknown as Job[];
  return all.filter((job) => purposeOf(job) === purpose);
}

function podUids({ api }: Sandbox): (string | undefined)[] {
  return api.store.all(POD).map(({ metadata }) => metadata.uid);
}

async function ended(sandbox: Sandbox, task: string, phase: "Complete" | "Failed"): Promise<void> {
  await sandbox.time.until(`${task} is ${phase}`, 20 * MINUTE, () => {
    return sandbox.taskStatus(task)?.phase === phase;
  });
}

/** Collects the messages in the task's status, in order. */
function heard(sandbox: Sandbox, task: string): string[] {
  const messages: string[] = [];
  const look = (): void => {
    const { message = "" } = sandbox.taskStatus(task) ?? {};
    if (message !== messages.at(-1)) messages.push(message);
    sandbox.time.after(500, look);
  };
  look();
  return messages;
}

describe("a restore in place", () => {
  it("of a damaged snapshot stops no member, reports the damage, and leaves no Job", async () => {
    await settled(71, async (sandbox) => {
      shelve(sandbox);
      sandbox.restores.damage.set("kv.db", "early");
      const [pods, { clusterId }] = [podUids(sandbox), lineageOf(sandbox)];
      const noQuorum: string[] = [];
      sandbox.onAction = ({ kind }) => {
        if (sandbox.condition("Available") !== "True") noQuorum.push(kind);
      };
      restoreFrom(sandbox, "back", "kv.db");
      await ended(sandbox, "back", "Failed");
      const { message = "" } = sandbox.taskStatus("back") ?? {};
      assert.match(message, /cannot be restored.*kv\.db differs from the file that was stored/);
      assert.match(message, /nothing was changed$/);
      await sandbox.time.until("settled", MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(podUids(sandbox), pods);
      assert.equal(lineageOf(sandbox).clusterId, clusterId);
      assert.deepEqual(noQuorum, []);
      assert.deepEqual(sandbox.api.store.all(JOB), []);
      const told = sandbox.events.filter(({ reason }) => reason === "TaskFailed");
      assert.equal(told[0]?.type, "Warning");
      assert.match(told[0]?.note ?? "", /^back: .*kv\.db differs from the file that was stored/);
    });
  });

  it("stops the members only after its snapshot was verified, and reports its progress", async () => {
    await settled(72, async (sandbox) => {
      shelve(sandbox);
      sandbox.restores.snapshot = [7];
      let checksAtStop: number | null = null;
      sandbox.onAction = (action) => {
        if (action.kind !== "scale" || action.replicas > 0) return;
        checksAtStop = jobs(sandbox, "verify").length;
      };
      restoreFrom(sandbox, "back", "kv.db");
      const messages = heard(sandbox, "back");
      await ended(sandbox, "back", "Complete");
      const kinds = sandbox.actions.map((each) =>
        each.kind === "createJob" ? `${each.job.purpose}Job` : each.kind,
      );
      assert.ok(kinds.indexOf("checkJob") >= 0);
      assert.ok(kinds.indexOf("checkJob") < kinds.indexOf("restoreJob"));
      assert.equal(checksAtStop, 0, "its Job is gone by then");
      assert.ok(lineageOf(sandbox).has(7));
      const stages = [
        /is being verified while the members run/,
        /the members are stopped/,
        /cluster is starting with/,
      ];
      assert.deepEqual(
        stages.map((stage) => messages.some((message) => stage.test(message))),
        [true, true, true],
        messages.join("\n"),
      );
      assert.ok(sandbox.events.some(({ reason }) => reason === "AwaitCheck"));
    });
  });

  it("works beside an injected container, and leaves no pod that keeps the volume", async () => {
    await settled(76, async (sandbox) => {
      shelve(sandbox);
      sandbox.restores.isMeshed = true;
      sandbox.restores.snapshot = [7];
      restoreFrom(sandbox, "back", "kv.db");
      await ended(sandbox, "back", "Complete");
      assert.ok(lineageOf(sandbox).has(7));
      assert.deepEqual(sandbox.api.store.all(JOB), []);
      sandbox.restores.damage.set("bad.db", "late");
      restoreFrom(sandbox, "again", "bad.db");
      await ended(sandbox, "again", "Failed");
      await sandbox.time.until("settled", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.ok(lineageOf(sandbox).has(7));
      assert.deepEqual(sandbox.api.store.all(JOB), []);
      assert.equal(podUids(sandbox).length, 3);
    });
  });

  it("finds its snapshot even if the QuorateBackup is deleted after the members were stopped", async () => {
    await settled(73, async (sandbox) => {
      shelve(sandbox);
      sandbox.restores.snapshot = [7];
      const [name, ref] = ["nightly", { namespace: NAMESPACE, name: "nightly" }];
      const destination = { pvc: { claimName: "shelf" } };
      const backup: QuorateBackup = {
        apiVersion: "quorate.io/v1alpha1",
        kind: "QuorateBackup",
        metadata: ref,
        spec: { clusterRef: { name: CLUSTER }, destination },
      };
      sandbox.api.store.create(QUORATE_BACKUP, backup, "person");
      sandbox.api.setStatus(QUORATE_BACKUP, ref, { phase: "Complete" });
      sandbox.onAction = (action) => {
        if (action.kind === "scale" && action.replicas === 0)
          sandbox.api.store.delete(QUORATE_BACKUP, ref);
      };
      const restore = { from: { backupRef: { name } }, acknowledgeDataLoss: true };
      sandbox.task("back", { restore });
      await ended(sandbox, "back", "Complete");
      assert.equal(sandbox.api.store.get(QUORATE_BACKUP, ref), null);
      assert.ok(lineageOf(sandbox).has(7));
    });
  });

  it("is checked on nodes that members may run on, even if members exclude other pods from their nodes", async () => {
    const nodeAffinity = {
      requiredDuringSchedulingIgnoredDuringExecution: {
        nodeSelectorTerms: [{ matchExpressions: [{ key: "rack", operator: "In", values: ["a"] }] }],
      },
    };
    const podAntiAffinity = { requiredDuringSchedulingIgnoredDuringExecution: [] };
    const spec = { nodeSelector: { disk: "fast" }, affinity: { nodeAffinity, podAntiAffinity } };
    const look = async (sandbox: Sandbox): Promise<void> => {
      shelve(sandbox);
      restoreFrom(sandbox, "back", "kv.db");
      sandbox.volumes.makeLocal(SPARE_NODE);
      const relayed = (): Job | undefined =>
        jobs(sandbox, "verify").find((each) => flagOf(each, "relay") !== "");
      await sandbox.time.until("a Job", MINUTE, () => relayed() !== undefined);
      const job = relayed();
      const pod: Readonly<Record<string, unknown>> = job?.spec.template.spec ?? {};
      assert.deepEqual(pod["nodeSelector"], spec.nodeSelector);
      assert.deepEqual(pod["affinity"], { nodeAffinity });
      await ended(sandbox, "back", "Complete");
    };
    await settled(76, look, { podTemplate: { spec } });
  });

  it("fails if its check is killed, and the members continue to serve", async () => {
    await settled(74, async (sandbox) => {
      shelve(sandbox);
      sandbox.restores.checkKills = 1;
      const pods = podUids(sandbox);
      restoreFrom(sandbox, "back", "kv.db");
      await ended(sandbox, "back", "Failed");
      assert.deepEqual([podUids(sandbox), jobs(sandbox, "verify")], [pods, []]);
      restoreFrom(sandbox, "again", "kv.db");
      await ended(sandbox, "again", "Complete");
    });
  });

  it("is canceled if its task is deleted during the check", async () => {
    await settled(77, async (sandbox) => {
      shelve(sandbox);
      const pods = podUids(sandbox);
      restoreFrom(sandbox, "back", "kv.db");
      await sandbox.time.until("a Job", MINUTE, () => jobs(sandbox, "verify").length > 0);
      sandbox.api.store.delete(QUORATE_TASK, { namespace: NAMESPACE, name: "back" });
      const isOver = (): boolean => sandbox.journal?.operation === null && sandbox.isSettled(3);
      await sandbox.time.until("it is as before", 5 * MINUTE, isOver);
      assert.deepEqual([podUids(sandbox), jobs(sandbox, "verify")], [pods, []]);
      const { outcome, message = "" } = sandbox.journal?.history.at(-1) ?? {};
      assert.equal(outcome, "Failed");
      assert.match(message, /its QuorateTask was deleted\..* nothing was changed$/);
    });
  });

  it("fails once and is cleaned up, no matter when the operator is killed", async () => {
    const sandbox = new Sandbox(75);
    shelve(sandbox);
    sandbox.create();
    await operating(sandbox, sandbox.api.operator, () => sandbox.isSettled(3));
    sandbox.restores.damage.set("kv.db", "early");
    const pods = podUids(sandbox);
    const isOver = (name: string): boolean => sandbox.taskStatus(name)?.phase === "Failed";
    let killed = true;
    let lives = 0;
    for (; killed; lives++) {
      const name = `back-${lives}`;
      restoreFrom(sandbox, name, "kv.db");
      const mortal = new Mortal(lives);
      const kube = mortal.guard(sandbox.api.operator);
      await operating(sandbox, kube, () => mortal.isDead || isOver(name));
      killed = mortal.isDead;
      await operating(sandbox, sandbox.api.operator, () => isOver(name) && sandbox.isSettled(3));
      assert.deepEqual([podUids(sandbox), jobs(sandbox, "verify")], [pods, []], name);
    }
    assert.ok(lives > 12, `${lives} lives`);
    const ends = sandbox.journal?.history.flatMap(({ task }) => task ?? []) ?? [];
    assert.equal(new Set(ends).size, ends.length, "each ends once");
  });
});

/** Reconciles the cluster until `isSo` returns true. */
async function operating(sandbox: Sandbox, kube: KubeApi, isSo: () => boolean): Promise<void> {
  const stop = new AbortController();
  const running = sandbox.operate({ ...sandbox.reconciler(), kube }, stop.signal);
  await sandbox.time.until("it is so", 20 * MINUTE, isSo);
  stop.abort();
  await sandbox.time.run(10);
  await running;
}

/** An operator that is killed before or after its nth change, where n is half of `life`. */
class Mortal {
  #left: number;
  readonly #dies: "before" | "after";
  isDead = false;

  constructor(life: number) {
    this.#left = life >> 1;
    this.#dies = life % 2 === 0 ? "before" : "after";
  }

  guard(api: KubeApi): KubeApi {
    return new Proxy(api, {
      get: (target, name: keyof KubeApi) => {
        const method = target[name] as (...args: unknown[]) => Promise<unknown>;
        return async (...args: unknown[]): Promise<unknown> => {
          const isLast = CHANGING.has(name) && this.#left-- === 0;
          if (isLast && this.#dies === "before") this.isDead = true;
          if (this.isDead) throw new Error("it was killed");
          const answer = await method.apply(target, args);
          if (isLast) this.isDead = true;
          if (this.isDead) throw new Error("it was killed");
          return answer;
        };
      },
    });
  }
}

describe("a restore on a machine that is off", () => {
  const strand = async (sandbox: Sandbox, purpose: string): Promise<string> => {
    shelve(sandbox);
    restoreFrom(sandbox, "back", "kv.db");
    await sandbox.time.until("the Job", 5 * MINUTE, () => jobs(sandbox, purpose).length > 0);
    return strandPod(sandbox.api, jobs(sandbox, purpose)[0] ?? assert.fail());
  };

  it("fails during the check, and stops no member", async () => {
    await settled(81, async (sandbox) => {
      await strand(sandbox, "verify");
      await ended(sandbox, "back", "Failed");
      assert.match(
        sandbox.taskStatus("back")?.message ?? "",
        /the node off .*nothing was changed$/,
      );
    });
  });

  it("goes on with a new volume if the claim of the first member is deleted", async () => {
    await settled(83, async (sandbox) => {
      const { store } = sandbox.api;
      const pod = { namespace: NAMESPACE, name: await strand(sandbox, "replace") };
      const isStalled = (): boolean => sandbox.condition("Stalled") === "True";
      await sandbox.time.until("stalled", 3 * MINUTE, isStalled);
      store.mergePatch(POD, pod, { metadata: { finalizers: [] } }, "person");
      const first = jobs(sandbox, "replace")[0]?.metadata.uid;
      store.delete(PERSISTENT_VOLUME_CLAIM, { namespace: NAMESPACE, name: "data-kv-0" });
      await ended(sandbox, "back", "Complete");
      assert.notEqual(jobs(sandbox, "restore")[0]?.metadata.uid ?? first, first);
    });
  });

  it("starts no second writer, names the machine, and goes on once the pod is gone", async () => {
    await settled(
      82,
      async (sandbox) => {
        const pod = { namespace: NAMESPACE, name: await strand(sandbox, "replace") };
        const uids = (): unknown[] => jobs(sandbox, "replace").map(({ metadata }) => metadata.uid);
        const before = uids();
        await sandbox.time.until(
          "stalled",
          3 * MINUTE,
          () => sandbox.condition("Stalled") === "True",
        );
        const stalled = sandbox.cluster.status?.conditions?.find(({ type }) => type === "Stalled");
        assert.match(stalled?.message ?? "", /kubectl taint node off .*kubectl delete node off$/);
        assert.deepEqual(uids(), before);
        sandbox.api.store.mergePatch(POD, pod, { metadata: { finalizers: [] } }, "person");
        endJob(sandbox.api, sandbox.time, jobs(sandbox, "replace")[0] ?? assert.fail(), null);
        await ended(sandbox, "back", "Complete");
      },
      { replicas: 1 },
    );
  });
});
