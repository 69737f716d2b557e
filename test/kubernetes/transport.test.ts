// @shares
/**
 * A cluster under load migrates to TLS, begins the way back, and reverses halfway. The operator's model and
 * `process/move-to-tls.test.ts` go the whole way back.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { QuorateCluster } from "../../operator/api/gen/types.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { installOperator } from "./support/operator.ts";
import { Toolbox } from "./support/toolbox.ts";
import { Witness } from "./support/witness.ts";

/** Enough for two rollouts of three members, three changes of peer URLs, and the kubelet's delay for Secrets. */
const TURNED_MS_MAX = 300_000;
const TLS = { unsafe: { plaintext: false, acceptPlaintext: false } };
const OPEN = { unsafe: { plaintext: false, acceptPlaintext: true } };
const PLAIN = { unsafe: { plaintext: true, acceptPlaintext: false } };

describe("a cluster of three that migrates to TLS, under load", () => {
  let cluster: ClusterUnderTest;
  let plain: Witness;

  before(async () => {
    await installOperator();
    cluster = await ClusterUnderTest.create("e2e-transport", { replicas: 3, ...PLAIN });
    await cluster.ready(120_000);
    plain = await Witness.start(cluster.ref, { members: 3, plaintext: true });
  });
  after(async () => await cluster.remove());

  /** Waits until the reason and message of TLSReady match. */
  const untilTold = async (what: RegExp): Promise<QuorateCluster> => {
    const told = ({ status }: QuorateCluster): boolean =>
      status?.conditions?.some(
        ({ type, reason, message }) => type === "TLSReady" && what.test(`${reason} ${message}`),
      ) ?? false;
    return await cluster.until(`TLSReady matches ${String(what)}`, told, TURNED_MS_MAX);
  };

  const endpoint = async (): Promise<string> =>
    (await cluster.get()).status?.endpoint ?? "none is told";

  it("serves plaintext clients during the whole migration, and afterwards beside those with TLS", async () => {
    assert.equal(await endpoint(), "http://kv-client.e2e-transport.svc:2379");
    await cluster.patch(OPEN);
    await untilTold(/^PlaintextAccepted/);
    await cluster.ready(TURNED_MS_MAX);
    assert.equal(await endpoint(), "https://kv-client.e2e-transport.svc:2379");
    await cluster.told("TurningTLSOn", /clients must move to https:\/\/kv-client/, 10_000);
    await plain.assertServed("plaintext to TLS with plaintext accepted, without TLS");
    await plain.assertTrue();
  });

  it("can reverse a migration halfway, serves clients with TLS all the time, and then rejects plaintext", async () => {
    const secure = await Witness.start(cluster.ref, { members: 3 });
    await plain.stop();
    await cluster.patch(PLAIN);
    await untilTold(/^TurningTLSOff .*peer URLs are being changed/);
    await cluster.patch(TLS);
    await untilTold(/^Issued/);
    await cluster.ready(TURNED_MS_MAX);
    assert.equal(await endpoint(), "https://kv-client.e2e-transport.svc:2379");
    await secure.assertServed("half the way to plaintext and back, with TLS");
    await secure.assertTrue();
    const box = await Toolbox.start(cluster.ref);
    const at = `--endpoints=${(await endpoint()).replace("https", "http")}`;
    await assert.rejects(box.run("quorate", "ctl", at, "--command-timeout=3s", "get", "x"));
    await box.ctl("put", "greeting", "with TLS");
  });
});
