// @slow
/** Rollouts to versions that do not work, and downgrades. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { POD } from "../../../../../../operator/kube/resources.ts";
import type { Condition } from "../../../../../../operator/api/gen/types.ts";
import type { Action } from "../../../../../../operator/cluster/model/action.ts";
import type { Operation } from "../../../../../../operator/cluster/model/journal.ts";
import type { ContainerStatus } from "../../../../../../operator/cluster/model/kube-types.ts";
import type { Sandbox } from "../../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../../model/operator/settled.ts";
import { next, operationOf, waits } from "../../next-action.ts";
import { type MemberSketch, NOW, ROLLING } from "../../../../../support/fixtures/observed.ts";

const old = { revision: "kv-older" };

function podWith(status: Partial<ContainerStatus>): MemberSketch {
  const container = { name: "quorate", ready: false, restartCount: 1, ...status };
  return { ready: false, boot: null, pod: { containerStatuses: [container] } };
}

function condition({ cluster }: Sandbox, type: string): Condition | undefined {
  return cluster.status?.conditions?.find((each) => each.type === type);
}

function podUids({ api }: Sandbox): Map<string, string> {
  return new Map(api.store.all(POD).map(({ metadata }) => [metadata.name, metadata.uid ?? ""]));
}

function changed(sandbox: Sandbox, before: ReadonlyMap<string, string>): string[] {
  return [...podUids(sandbox)].flatMap(([name, uid]) => (before.get(name) === uid ? [] : [name]));
}

describe("a rollout whose new pod", () => {
  const ended = { terminated: { exitCode: 2, message: "unknown flag --x\n" } };
  const cases: readonly (readonly [string, MemberSketch, RegExp])[] = [
    [
      "has an image that does not exist",
      podWith({ state: { waiting: { reason: "ErrImagePull", message: "not found" } } }),
      /ErrImagePull: not found/,
    ],
    [
      "fails each time it starts",
      podWith({
        state: { waiting: { reason: "CrashLoopBackOff", message: "back-off 10s" } },
        lastState: ended,
      }),
      /CrashLoopBackOff: unknown flag --x/,
    ],
    ["has ended", podWith({ state: ended }), /exited with code 2: unknown flag --x/],
    [
      "has failed once and runs again",
      podWith({ state: { running: {} }, lastState: ended }),
      /exited with code 2 and was restarted: unknown flag --x/,
    ],
    [
      "is rejected by its peers",
      { ready: false, boot: { leader: null, reason: "it is refused: why", refusal: "why" } },
      /it is refused: why/,
    ],
  ];
  for (const [what, sketch, says] of cases)
    it(`${what} stops at once and reports it`, () => {
      const action = next({ members: [{ leads: true, ...old }, old, sketch], operation: ROLLING });
      assert.ok(action.kind === "wait" && action.stalled, JSON.stringify(action));
      assert.equal(action.reason, "RollFailed");
      assert.match(action.message, says);
    });

  it("serves, and is unready only because it is impaired, goes on as if it were ready", () => {
    const planWith = (sketch: MemberSketch): Action =>
      next({ members: [{ leads: true, ...old }, old, sketch], operation: ROLLING });
    const pod = { conditions: [{ type: "Ready", status: "False" } as const] };
    assert.deepEqual(planWith({ pod, boot: { isImpaired: true } }), planWith({}));
    assert.notDeepEqual(planWith({ pod }), planWith({}));
  });

  it("does not run yet waits for it", () => {
    for (const sketch of [
      podWith({ state: { waiting: { reason: "ContainerCreating" } } }),
      podWith({ state: { running: {} } }),
      { ready: false, boot: { leader: null, reason: "there is no leader" } },
    ]) {
      const reported = waits({
        members: [{ leads: true, ...old }, old, sketch],
        operation: ROLLING,
      });
      assert.deepEqual([reported.reason, reported.stalled], ["AwaitParticipating", false]);
    }
  });

  it("is rejected in a cluster of two voters restarts only this pod when the spec is corrected", () => {
    const refused = (leads: boolean, revision?: string): MemberSketch => ({
      leads,
      ready: false,
      boot: { leader: null, reason: "why", refusal: "why" },
      ...(revision === undefined ? {} : { revision }),
    });
    const current = { member: "kv-1", podUid: "older" };
    const alarms = { known: false, why: "no leader" } as const;
    const rest = { listUnknown: true, observed: { alarms } };
    const waiting = waits({
      ...rest,
      members: [refused(false, "kv-older"), refused(false)],
      operation: { ...ROLLING, current },
    });
    assert.equal(waiting.reason, "RollFailed");
    const repaired = [refused(false), refused(false, "kv-older")];
    const action = next({ ...rest, members: repaired });
    assert.ok(action.kind === "deletePod" && action.name === "kv-1", JSON.stringify(action));
  });

  it("still has the old template replaces the pod again", () => {
    const early: MemberSketch = { ready: false, boot: { leader: null, reason: "why" }, ...old };
    const members = [{ leads: true, ...old }, old, early];
    const operation = operationOf(next({ members, operation: ROLLING }));
    assert.ok(operation?.type === "Roll" && operation.current === null);
    const chosen = operationOf(next({ members, operation }));
    assert.ok(chosen?.type === "Roll" && chosen.current?.podUid === "p-kv-2");
  });

  it("has failed ends at once for a newer spec", () => {
    const [notThere, refused] = [cases[0]?.[1], cases[4]?.[1]];
    const cluster = { generation: 2 };
    const ask = (last: MemberSketch = {}): Action =>
      next({ members: [{ leads: true, ...old }, old, last], operation: ROLLING, cluster });
    const taken = ask(notThere);
    assert.ok(taken.kind === "journal" && taken.document.accepted.generation === 2);
    assert.equal(operationOf(ask(refused)), null);
  });

  it("cannot start accepts a newer spec during any operation", () => {
    const waking: Operation = { ...ROLLING, type: "Wake", step: "StartPods" };
    const failing = cases[0]?.[1] ?? {};
    const members = [failing, failing, failing];
    const rest = { operation: waking, listUnknown: true, members };
    assert.equal(waits(rest).reason, "AwaitQuorum");
    const action = next({ ...rest, cluster: { generation: 2 } });
    assert.ok(action.kind === "journal" && action.document.accepted.generation === 2);
  });
});

describe("a change of spec.version to a build that", () => {
  const failures: readonly (readonly [string, number, (sandbox: Sandbox) => void])[] = [
    ["does not start", 36, ({ world }) => world.broken.set("1.4.3", "no such thing")],
    ["its peers refuse", 37, ({ world }) => world.refused.set("1.4.3", "no such thing")],
  ];
  for (const [what, seed, spoil] of failures)
    it(`${what} stops at the first member, reports why, and is undone by the old spec`, async () => {
      await settled(seed, async (sandbox) => {
        spoil(sandbox);
        const before = podUids(sandbox);
        sandbox.edit({ version: "1.4.3" });
        const isTold = (): boolean => condition(sandbox, "Stalled")?.reason === "RollFailed";
        await sandbox.time.until("reported", MINUTE, isTold);
        assert.match(condition(sandbox, "Stalled")?.message ?? "", /no such thing/);
        assert.match(condition(sandbox, "Degraded")?.message ?? "", /kv-\d: .*no such thing/);
        const reported = sandbox.events.filter(({ reason }) => reason === "RollFailed");
        assert.deepEqual([reported.length, reported[0]?.type], [1, "Warning"]);
        await sandbox.time.run(12 * MINUTE);
        const victims = changed(sandbox, before);
        assert.equal(victims.length, 1, victims.join());
        assert.equal(sandbox.condition("Available"), "True");
        sandbox.edit({ version: "1.4.2" });
        await sandbox.time.until("healed", 5 * MINUTE, () => sandbox.isSettled(3));
        assert.deepEqual(changed(sandbox, before), victims);
        assert.equal(sandbox.condition("Stalled"), "False");
      });
    });
});

describe("a downgrade", () => {
  it("needs a task, which allows it once", async () => {
    await settled(38, async (sandbox) => {
      sandbox.edit({ version: "1.5.0" });
      await sandbox.time.until("up", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.equal(sandbox.cluster.status?.version, "1.5.0");
      sandbox.edit({ version: "1.4.2" });
      await sandbox.time.until("refused", MINUTE, () => sandbox.condition("Stalled") === "True");
      assert.match(condition(sandbox, "Stalled")?.message ?? "", /create a downgrade QuorateTask/);
      sandbox.task("down", { downgrade: { version: "1.4.2" } });
      await sandbox.time.until("down", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.equal(sandbox.taskStatus("down")?.phase, "Complete");
      assert.equal(sandbox.cluster.status?.version, "1.4.2");
      assert.equal(sandbox.journal?.downgradeTo, null);
    });
  });

  it("does not use etcd's downgrade request, which counts versions of etcd", () => {
    const operation: Operation = {
      id: "1-4",
      type: "Downgrade",
      step: "Enable",
      version: "1.3.9",
      attempts: 0,
      startedAt: new Date(NOW).toISOString(),
      deadline: null,
      task: "t-1",
    };
    const action = next({ operation });
    assert.ok(action.kind === "journal" && action.document.downgradeTo === "1.3.9");
  });

  it("to a newer version, or by more than one minor version, is rejected", () => {
    for (const version of ["1.4.1", "1.5.0", "1.2.0", "0.3.0"]) {
      const task = {
        apiVersion: "quorate.io/v1alpha1",
        kind: "QuorateTask",
        metadata: { name: "t", namespace: "data", uid: "t-1" },
        spec: { clusterRef: { name: "kv" }, downgrade: { version } },
        status: { phase: "Pending", message: "waiting for the cluster" },
      } as const;
      const action = next({ observed: { tasks: [task] } });
      assert.ok(action.kind === "journal", version);
      const over = action.document.history.at(-1);
      assert.equal(over?.outcome, "Failed");
      assert.match(over?.message ?? "", /not in the minor version before 1\.4\.2/);
    }
  });
});
