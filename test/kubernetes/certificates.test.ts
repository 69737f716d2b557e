// @shares
/** Certificates and the operator's CA are replaced under load, without restarting a member. */
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { QUORATE_CLUSTER, SECRET } from "../../operator/kube/resources.ts";
import { api } from "./support/api.ts";
import { livesOf, putSecret, textsOf, untilReplaced, untilShown } from "./support/certificates.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { installOperator } from "./support/operator.ts";
import { Toolbox } from "./support/toolbox.ts";
import { Witness } from "./support/witness.ts";

/** A kubelet updates Secret volumes about once a minute. */
const FOLLOWED_MS_MAX = 180_000;
const OVERLAP = "10s";
/** Where the toolbox has a certificate that each port accepts. */
const FOLDERS = { server: "/tls", peer: "/kv-peer-tls" };

describe("the certificates of a cluster under load", () => {
  let cluster: ClusterUnderTest;
  let witness: Witness;
  let box: Toolbox;
  let lives: readonly string[];

  before(async () => {
    await installOperator();
    const spec = { replicas: 3, tls: { authorityOverlap: OVERLAP } };
    cluster = await ClusterUnderTest.create("e2e-certificates", spec);
    await cluster.ready(120_000);
    // A client's copy of the certificate, which is never updated.
    await putSecret(cluster, "old", await textsOf(cluster, "kv-client-tls"));
    witness = await Witness.start(cluster.ref, { members: 3 });
    box = await Toolbox.start(cluster.ref, { secrets: ["old", "kv-peer-tls"] });
  });
  beforeEach(async () => {
    lives = await livesOf(cluster);
  });
  after(async () => await cluster.remove());

  /** Waits until the reason and message of TLSReady match. */
  const untilTold = async (what: RegExp): Promise<void> => {
    const told = ({ status }: Awaited<ReturnType<ClusterUnderTest["get"]>>): boolean =>
      status?.conditions?.some(
        ({ type, reason, message }) => type === "TLSReady" && what.test(`${reason} ${message}`),
      ) ?? false;
    await cluster.until(`TLSReady matches ${String(what)}`, told, FOLLOWED_MS_MAX);
  };

  it("are issued again after they were deleted", async () => {
    const before = await Promise.all(
      (["server", "peer"] as const).map(async (side) => {
        const name = `kv-${side}-tls`;
        const { "tls.crt": old = "" } = await textsOf(cluster, name);
        await api.delete(SECRET, { namespace: cluster.namespace, name });
        return { side, name, old };
      }),
    );
    for (const { side, name, old } of before) {
      const made = await untilReplaced(cluster, name, old, FOLLOWED_MS_MAX);
      await untilShown(cluster, box, side, made, FOLLOWED_MS_MAX, FOLDERS[side]);
    }
    assert.deepEqual(await livesOf(cluster), lives, "nothing restarted");
    await witness.assertServed("server and peer certificates replaced");
    await witness.assertTrue();
  });

  it("are signed by a new CA on request, and clients have the overlap to follow", async () => {
    const { "tls.crt": authority = "" } = await textsOf(cluster, "kv-ca");
    const metadata = { annotations: { "quorate.io/rotate-authority": "1" } };
    await api.mergePatch(QUORATE_CLUSTER, cluster.ref, { metadata });
    await untilTold(/^ReplacingAuthority .* the new one starts signing at/);
    await box.ctlAs({ ca: "/old", own: "/old" }, "put", "old/1", "both are trusted");
    await untilTold(/^ReplacingAuthority .* the old one stays trusted until/);
    const { "tls.crt": next = "" } = await textsOf(cluster, "kv-ca");
    assert.notEqual(next, authority);
    for (const side of ["server", "peer"] as const) {
      const { "tls.crt": leaf = "" } = await textsOf(cluster, `kv-${side}-tls`);
      await untilShown(cluster, box, side, leaf, FOLLOWED_MS_MAX, FOLDERS[side]);
    }
    await box.ctlAs({ ca: "/tls", own: "/old" }, "put", "old/2", "the old one is trusted");
    await untilTold(/^Issued/);
    await cluster.ready(FOLLOWED_MS_MAX);
    assert.deepEqual(await livesOf(cluster), lives, "nothing restarted");
    await box.ctl("put", "new", "the new one alone is trusted");
    await assert.rejects(
      box.ctlAs({ ca: "/tls", own: "/old" }, "put", "old/3", "nothing of the old one"),
    );
    for (const name of ["kv-server-tls", "kv-client-tls"])
      assert.equal((await textsOf(cluster, name))["ca.crt"], next, name);
    const { "tls.crt": ofPeers, "previous.crt": replaced } = await textsOf(
      cluster,
      "kv-peer-authority",
    );
    assert.notEqual(replaced, undefined);
    assert.equal((await textsOf(cluster, "kv-peer-tls"))["ca.crt"], ofPeers);
    await witness.assertServed("authority replaced");
    await witness.assertTrue();
    const { reloads } = await witness.report();
    assert.ok(reloads >= 2, `the witness took over what it was given ${reloads} times`);
  });
});
