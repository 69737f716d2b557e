/** The operator understands what a release has recorded about access. The model's clock is set to the time of each record. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "node:test";
import type { Secret } from "../../operator/cluster/model/kube-types.ts";
import { clientSelectorOf } from "../../operator/cluster/model/names.ts";
import { SKIP_ANNOTATION, TRUST_ANNOTATION } from "../../operator/cluster/model/trust.ts";
import { layoutOf } from "../../operator/cluster/objects/stateful-set.ts";
import { QUORATE_CLUSTER, QUORATE_USER, SECRET } from "../../operator/kube/resources.ts";
import { REVOKE_ANNOTATION } from "../../operator/users/secret.ts";
import { readRevocationList, toSerial } from "../../src/x509/revocation.ts";
import { textOf } from "../model/operator/company.ts";
import { at } from "../model/operator/problems.ts";
import type { Sandbox } from "../model/operator/sandbox.ts";
import { conditionOf, MINUTE, started } from "../model/operator/settled.ts";
import { reconcile } from "../model/operator/users.ts";
import { jsonOf, releasesSince } from "../support/releases.ts";
import { type AccessRecords, annotate, HOUR, RECORD, type Stage } from "./access.ts";
import { copyOf } from "./request-records.ts";

/** Creates the stage's objects twelve hours later, which is half of a wait. Checks that no Secret changes, and runs `act`. */
function resume(stage: Stage, act: (sandbox: Sandbox) => Promise<void>): Promise<void> {
  const { wallMs, cluster, secrets, users } = stage;
  const contentOf = (secret: Secret | null) => [
    secret?.metadata.name,
    secret?.data,
    secret?.metadata.annotations?.[TRUST_ANNOTATION],
  ];
  const createAndAct = async (sandbox: Sandbox): Promise<void> => {
    const { api, time } = sandbox;
    time.skip(wallMs - time.wall() + 12 * HOUR);
    const skipped = cluster.metadata.annotations?.[SKIP_ANNOTATION] ?? assert.fail();
    annotate(sandbox, QUORATE_CLUSTER, "kv", { [SKIP_ANNOTATION]: skipped });
    for (const secret of secrets) api.store.create(SECRET, copyOf(secret), "person");
    await time.until("it is settled", 10 * MINUTE, () => sandbox.isSettled(1));
    // The operator has ended the waits, because a new cluster has no clients.
    for (const secret of secrets) {
      api.store.delete(SECRET, at(secret.metadata.name));
      api.store.create(SECRET, copyOf(secret), "person");
    }
    for (const user of users) api.store.create(QUORATE_USER, copyOf(user), "person");
    await time.run(2 * MINUTE);
    for (const { metadata } of users) await reconcile(sandbox, metadata.name);
    assert.equal(sandbox.condition("Available"), "True");
    for (const secret of secrets)
      assert.deepEqual(
        contentOf(api.store.get(SECRET, at(secret.metadata.name))),
        contentOf(secret),
      );
    await act(sandbox);
  };
  return started(2, createAndAct, cluster.spec);
}

async function assertWaitEnds({ time }: Sandbox, hasEnded: () => boolean): Promise<void> {
  assert.ok(!hasEnded());
  time.skip(12 * HOUR);
  await time.until("the wait ends", MINUTE, hasEnded);
}

for (const release of releasesSince("a7650d3d"))
  describe(`records of release ${release} about access`, () => {
    const records = jsonOf(release, "access.json.gz") as AccessRecords;

    it("show the pods' layout, and that the Service waits for authentication", () => {
      const { closedService, statefulSet } = records;
      assert.equal(layoutOf(Reflect.get(statefulSet, "spec").template), "v3");
      assert.deepEqual(Reflect.get(closedService, "spec").selector, clientSelectorOf("kv", true));
    });

    it("continue the wait before members show the certificate of a new CA", () =>
      resume(records.firstWait, (sandbox) => {
        const supplied = textOf(sandbox, "mine", "tls.crt");
        const isShown = (): boolean => textOf(sandbox, "kv-server-tls", "tls.crt") === supplied;
        return assertWaitEnds(sandbox, isShown);
      }));

    it("continue the wait before the old CA is dropped", () =>
      resume(records.secondWait, (sandbox) => {
        const supplied = textOf(sandbox, "mine", "ca.crt");
        const isAlone = (): boolean => textOf(sandbox, "kv-client-tls", "ca.crt") === supplied;
        return assertWaitEnds(sandbox, isAlone);
      }));

    it("keep a certificate revoked, and know the holders of the others, even without their Secrets", () =>
      resume(records.firstWait, async (sandbox) => {
        const revoked = () =>
          readRevocationList(Buffer.from(textOf(sandbox, RECORD, "revoked.crl"))).serials;
        const expected = new Set(revoked());
        assert.equal(expected.size, 1);
        for (const name of ["batch", "web"]) {
          const { serialNumber } = new X509Certificate(textOf(sandbox, name, "tls.crt"));
          expected.add(toSerial(serialNumber));
          sandbox.api.store.delete(SECRET, at(name));
          annotate(sandbox, QUORATE_USER, name, { [REVOKE_ANNOTATION]: "2" });
          await reconcile(sandbox, name);
          assert.deepEqual(revoked(), expected);
        }
        assert.match(conditionOf(sandbox, "AccessAtRisk"), /was full/);
      }));
  });
