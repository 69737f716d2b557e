/** A replacement that is abandoned after its member was removed still ends with a new member on a new disk (operator-7). */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { journalText } from "../../../operator/cluster/model/stored-journal.ts";
import { KubeError } from "../../../operator/kube/api.ts";
import { CONFIG_MAP, PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import { at } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, idOf, lineageOf, settled } from "./settled.ts";

const CLAIM = "data-kv-0";

/** The member exits at every start, so its pod never reports whose disk it has. */
function damage({ api, world }: Sandbox): void {
  const uid = api.store.get(PERSISTENT_VOLUME_CLAIM, at(CLAIM))?.metadata.uid ?? "";
  (world.disks.get(uid) ?? assert.fail("kv-0 has no disk")).isDamaged = true;
  world.stop("kv-0");
}

/** Cuts off one of the two remaining members once the operator has taken this action. */
async function loseQuorumAfter(sandbox: Sandbox, kind: string): Promise<void> {
  sandbox.onAction = (action) => {
    if (action.kind === kind) sandbox.time.after(1, () => sandbox.world.cut.add("kv-2"));
  };
  await sandbox.time.until("the cut", 5 * MINUTE, () => sandbox.world.cut.size > 0);
  sandbox.onAction = () => {};
}

function isAbandoned({ journal }: Sandbox): boolean {
  return (journal?.history ?? []).some(
    ({ type, outcome }) => type === "ReplaceMember" && outcome === "Abandoned",
  );
}

/** The old pod is terminating meanwhile. If it were in a crash loop, the spec would be accepted during the replacement. */
async function abandonForSpec(sandbox: Sandbox): Promise<void> {
  const { store } = sandbox.api;
  const hold = (finalizers: string[]) =>
    store.mergePatch(POD, at("kv-0"), { metadata: { finalizers } }, "other");
  hold(["a.example/b"]);
  store.delete(POD, at("kv-0"));
  sandbox.edit({ image: { pullPolicy: "Always" } });
  await sandbox.time.until("it is abandoned", 5 * MINUTE, () => isAbandoned(sandbox));
  hold([]);
}

async function assertReplaced(sandbox: Sandbox, oldId: string): Promise<void> {
  const { time, world } = sandbox;
  await time.until("it is whole", 10 * MINUTE, () => sandbox.isSettled(3) && world.isWhole(3));
  assert.notEqual(idOf(sandbox, "kv-0"), oldId);
  const deleted = sandbox.actions.flatMap((each) => (each.kind === "deleteClaim" ? each.uid : []));
  assert.equal(new Set(deleted).size, 1, "only the old claim is deleted");
  assert.equal(sandbox.journal?.abandonedReplacements, undefined);
}

describe("a replacement that is abandoned for a newer spec", () => {
  for (const kind of ["memberRemove", "deleteClaim"])
    it(`is finished once the quorum is back, which was lost after ${kind}`, async () => {
      await settled(1, async (sandbox) => {
        const oldId = idOf(sandbox, "kv-0");
        damage(sandbox);
        await loseQuorumAfter(sandbox, kind);
        await abandonForSpec(sandbox);
        sandbox.world.cut.clear();
        await assertReplaced(sandbox, oldId);
      });
    });

  it("is finished once Kubernetes allows it to delete the claim", async () => {
    await settled(2, async (sandbox) => {
      const oldId = idOf(sandbox, "kv-0");
      let isDenied = true;
      sandbox.api.faults.hook = ({ verb, name }, when) => {
        if (isDenied && when === "before" && verb === "delete" && name === CLAIM)
          throw new KubeError("forbidden", "a policy protects claims");
      };
      damage(sandbox);
      await sandbox.time.until(
        "stalled",
        5 * MINUTE,
        () => sandbox.condition("Stalled") === "True",
      );
      assert.equal(lineageOf(sandbox).seats.length, 2);
      await abandonForSpec(sandbox);
      sandbox.task("defragment", { defragment: {} });
      await sandbox.time.until(
        "a task runs meanwhile",
        2 * MINUTE,
        () => sandbox.taskStatus("defragment")?.phase === "Complete",
      );
      isDenied = false;
      await assertReplaced(sandbox, oldId);
    });
  });
});

describe("a replacement that is abandoned before it has removed its member", () => {
  const changes = {
    "changes that member's peer URL": (seat) => [{ ...seat, url: "http://elsewhere:2380" }],
    "removes that member": () => [],
  };
  const spec = {
    storage: { size: "1Gi", retention: { onScaleIn: "Retain" } },
    update: { surge: "Never" },
  };
  for (const [what, change] of Object.entries(changes))
    it(`deletes no claim if somebody later ${what}`, async () => {
      const act = async (sandbox: Sandbox): Promise<void> => {
        const { time, world } = sandbox;
        const id = idOf(sandbox, "kv-1");
        sandbox.onCall = async (call) => {
          if (call.startsWith("remove ")) await Promise.reject(new Error("unavailable"));
        };
        sandbox.task("replace", { replaceMember: { member: "kv-1" } });
        await time.until("it begins", MINUTE, () => sandbox.journal?.operation !== null);
        sandbox.task("defragment", { defragment: {} });
        await time.until("it is abandoned", 15 * MINUTE, () => isAbandoned(sandbox));
        await time.run(10_000);
        assert.equal(idOf(sandbox, "kv-1"), id);
        const lineage = lineageOf(sandbox);
        const seats = lineage.seats.flatMap((seat) => (seat.id === id ? change(seat) : seat));
        lineage.propose({ kind: "seats", seats }, world.running(lineage));
        await time.run(MINUTE);
        assert.equal(sandbox.condition("Stalled"), "True");
        assert.ok(!sandbox.actions.some(({ kind }) => kind === "deleteClaim"));
      };
      await settled(3, act, spec);
    });

  it("deletes no claim that an older operator, which keeps the record, has retained in a scale-in", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      const { api, time } = sandbox;
      const claimUid = () => api.store.get(PERSISTENT_VOLUME_CLAIM, at("data-kv-2"))?.metadata.uid;
      const record = { member: "kv-2", memberId: idOf(sandbox, "kv-2"), claimUid: claimUid() };
      sandbox.edit({ replicas: 1 });
      await time.until("it has shrunk", 5 * MINUTE, () => sandbox.isSettled(1));
      const abandonedReplacements = [{ ...record, reason: "Asked", podUid: null }];
      const journal = journalText({ ...sandbox.journal, abandonedReplacements });
      api.store.mergePatch(CONFIG_MAP, at("kv-journal"), { data: { journal } }, "person");
      await time.run(MINUTE);
      assert.equal(claimUid(), record.claimUid);
      assert.equal(sandbox.journal?.abandonedReplacements, undefined);
    };
    await settled(4, act, spec);
  });
});
