import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { forgottenDataError } from "../../../../../node/replica/disk-identity/forgotten.ts";
import {
  type ClusterView,
  type MemberSlot,
  buildView,
} from "../../../../../operator/cluster/model/cluster-view.ts";
import type { Claim } from "../../../../../operator/cluster/model/kube-types.ts";
import {
  describePod,
  isOnSilentNode,
  lacksStorageClass,
  ranOutOfMemory,
  indicatesDamagedData,
} from "../../../../../operator/cluster/plan/pod-diagnosis.ts";
import { problemsOf } from "../../../../../operator/cluster/status/problems.ts";
import { type MemberSketch, NOW, observedStateOf } from "../../../../support/fixtures/observed.ts";

const CHECKING =
  '{"level":"info","msg":"previous run ended without shutdown: verifying all store checksums"}';
const FAILED =
  '{"level":"error","reason":"log file a.wal offset 4096: bad batch","code":"logCorruption","msg":"damaged"}';

describe("the last output of a member", () => {
  it("says that its data are damaged if its error does", () => {
    const plain = "quorate: STORE is damaged: it names no store";
    for (const message of [FAILED, `${CHECKING}\n${FAILED}`, plain])
      assert.equal(indicatesDamagedData({ exitCode: 1, message }), true, message);
  });

  it("says so too if its disk is an older copy, but not if that of a peer is", () => {
    const reason = forgottenDataError(7n).message;
    const line = (level: string): string => JSON.stringify({ level, reason, msg: "" });
    assert.equal(
      indicatesDamagedData({ exitCode: 1, message: line("error") }),
      true,
      "refused by a peer",
    );
    assert.equal(
      indicatesDamagedData({ exitCode: 2, message: `quorate: ${reason}` }),
      true,
      "next start",
    );
    for (const message of [line("warn"), line("warn").slice(20), `WARN rejected: ${reason}`])
      assert.equal(indicatesDamagedData({ exitCode: 1, message }), false, message);
  });

  it("says nothing of the kind if the process was only checking when it ended", () => {
    assert.equal(indicatesDamagedData({ exitCode: 137, message: CHECKING }), false, "killed");
    const other = `${CHECKING}\n{"level":"error","msg":"no space left on device"}`;
    assert.equal(indicatesDamagedData({ exitCode: 1, message: other }), false, "another error");
    const cut = `:"previous run","msg":"verifying all store checksums"}\n${other}`;
    assert.equal(
      indicatesDamagedData({ exitCode: 1, message: cut }),
      false,
      "a first line without its beginning",
    );
  });
});

/** A member that does not answer, with this status of its pod. */
function silent(pod: NonNullable<MemberSketch["pod"]>): [ClusterView, MemberSlot] {
  const observed = observedStateOf({ members: [{ boot: null, ready: false, pod }] });
  assert.ok(observed.journal !== null);
  const view = buildView(observed, observed.journal.document);
  assert.ok(view.slots[0] !== undefined);
  return [view, view.slots[0]];
}

describe("the cause of an unhealthy member", () => {
  const ended = (message: string): [ClusterView, MemberSlot] =>
    silent({
      containerStatuses: [{ name: "quorate", state: { terminated: { exitCode: 134, message } } }],
    });

  it("is its error in one line, without JSON and without the lines before", () => {
    assert.equal(
      describePod(...ended(`${CHECKING}\n${FAILED}\n`)),
      "its container exited with code 134: damaged: log file a.wal offset 4096: bad batch",
    );
  });

  it("is a lack of memory also if the heap was full, and for an hour after it runs again", () => {
    const full =
      "FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory";
    assert.equal(describePod(...ended(full)), "it ran out of memory");
    const killed = (minutes: number): boolean => {
      const finishedAt = new Date(NOW - minutes * 60_000).toISOString();
      const lastState = { terminated: { exitCode: 137, reason: "OOMKilled", finishedAt } };
      return ranOutOfMemory(
        ...silent({ containerStatuses: [{ name: "quorate", state: { running: {} }, lastState }] }),
      );
    };
    assert.deepEqual([killed(59), killed(61)], [true, false]);
  });

  it("is not a lack of memory after which it has been ready again", () => {
    const ago = (minutes: number): string => new Date(NOW - minutes * 60_000).toISOString();
    const causes = (status: "True" | "False", minutes: number): unknown[] => {
      const lastState = { terminated: { exitCode: 137, reason: "OOMKilled", finishedAt: ago(30) } };
      const state = { running: { startedAt: ago(29) } };
      const [view, slot] = silent({
        conditions: [{ type: "Ready", status, lastTransitionTime: ago(minutes) }],
        containerStatuses: [{ name: "quorate", state, lastState }],
      });
      const reasons = problemsOf(view, { kind: "settled" }, []).map(({ reason }) => reason);
      return [reasons, /memory|137/.test(describePod(view, slot))];
    };
    assert.deepEqual(causes("False", 30), [["OutOfMemory"], true], "it has not come back");
    assert.deepEqual(causes("False", 1), [[], false], "it has failed in another way");
    assert.deepEqual(causes("True", 28), [[], false], "only the operator does not reach it");
  });

  it("is not its node if a readiness gate keeps the pod unready", () => {
    const marked = (ready: object): boolean =>
      isOnSilentNode(
        ...silent({
          conditions: [
            { type: "Ready", status: "False", ...ready },
            { type: "ContainersReady", status: "True" },
          ],
        }),
      );
    assert.deepEqual([marked({}), marked({ reason: "ReadinessGatesNotReady" })], [true, false]);
  });

  it("is not its StorageClass if the claim is new, has a provisioner, or waits for the pod", () => {
    const lacks = (
      message: string,
      ageMs: number,
      annotations: Record<string, string> = {},
    ): boolean => {
      const [view, slot] = silent({
        conditions: [{ type: "PodScheduled", status: "False", message }],
      });
      const metadata = {
        name: "data-kv-0",
        annotations,
        creationTimestamp: new Date(NOW - ageMs).toISOString(),
      };
      const claim: Claim = {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata,
        status: { phase: "Pending" },
      };
      return lacksStorageClass(view, { ...slot, claim });
    };
    const unbound = "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims.";
    assert.equal(lacks(unbound, 30_000), true);
    assert.equal(lacks(unbound, 2_000), false);
    assert.equal(
      lacks(unbound, 30_000, { "volume.kubernetes.io/storage-provisioner": "a" }),
      false,
    );
    assert.equal(lacks("0/3 nodes are available: 3 Insufficient cpu.", 30_000), false);
  });
});
