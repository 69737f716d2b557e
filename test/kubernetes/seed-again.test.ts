// @needs prometheus, kubeload
// @shares
/** A standby that needs a new seed, although it has a write that its etcd has lost. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition } from "../../operator/api/conditions.ts";
import { SET_ASIDE_MAX } from "../../operator/api/schema/cluster-status.ts";
import { Plugin } from "./support/plugin.ts";
import { NO_PROGRAMS } from "./support/program.ts";
import { startStandby } from "./support/restored-etcd.ts";

const namespace = "e2e-seed-again";
const DONE_MS_MAX = 360_000;

describe("a new seed", { skip: NO_PROGRAMS }, () => {
  it("waits for room, and sets the data aside for the printed commands", async (test) => {
    const { cluster, order, restoreEtcd, listed } = await startStandby(test, namespace);
    const plugin = new Plugin(namespace);
    const inMember = (script: string): Promise<void> =>
      plugin.shell(`kubectl exec kv-0 -n ${namespace} -- bash -c '${script}'`);
    // The names have a space, which the printed command has to quote.
    const others = `/var/lib/quorate/data.before-"old "{1..${SET_ASIDE_MAX}}`;
    await inMember(`mkdir ${others}`);
    await listed(SET_ASIDE_MAX);
    await restoreEtcd();
    await cluster.says(/^NoRoomToSeed: /);
    assert.equal(await order(), "today");
    const { message = "" } =
      findCondition((await cluster.get()).status?.conditions, "Stalled") ?? {};
    await plugin.shell(/kubectl exec .*/.exec(message)?.[0] ?? assert.fail(message));

    await cluster.says(/^UpToDate: .*status.setAside/);
    await cluster.ready(DONE_MS_MAX);
    assert.equal(await order(), "yesterday");
    await inMember(`rm -rf ${others}`);
    const [copy] = await listed(1);
    await plugin.shell(copy?.restoreCommand ?? assert.fail());
    const copies = await listed(2);
    assert.equal(await order(), "today");
    for (const [at, { deleteCommand }] of copies.entries()) {
      await plugin.shell(deleteCommand);
      await listed(copies.length - at - 1);
    }
  });
});
