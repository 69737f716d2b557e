/** When the certificates of QuorateUsers get onto the revocation list, and when a QuorateUser gets a credential. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "node:test";
import {
  entriesIn,
  incompleteUntil,
  recordData,
} from "../../../operator/cluster/model/user-certificates.ts";
import { KubeError } from "../../../operator/kube/api.ts";
import { QUORATE_CLUSTER, QUORATE_USER, SECRET } from "../../../operator/kube/resources.ts";
import { REVOKE_ANNOTATION } from "../../../operator/users/secret.ts";
import { CertificateAuthority } from "../../../src/x509/authority.ts";
import { readRevocationList, toSerial } from "../../../src/x509/revocation.ts";
import { Company, YEAR, textOf } from "./company.ts";
import { at } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, settled } from "./settled.ts";
import { createUser, deleteUser, reconcile } from "./users.ts";

const DAY = 24 * 60 * MINUTE;
const RECORD = "kv-user-certificates";
const CERTIFICATE = { credential: "Certificate" } as const;
const SPEC = { replicas: 1, unsafe: { plaintext: false, usersWithoutAuth: true } };

const serialOf = (sandbox: Sandbox, secret = "web"): string =>
  toSerial(new X509Certificate(textOf(sandbox, secret, "tls.crt")).serialNumber);

function assertRevoked(sandbox: Sandbox, ...serials: string[]): void {
  const list = readRevocationList(Buffer.from(textOf(sandbox, RECORD, "revoked.crl")));
  assert.deepEqual(list.serials, new Set(serials));
}

async function change(sandbox: Sandbox, patch: object, name = "web"): Promise<void> {
  sandbox.api.store.mergePatch(QUORATE_USER, at(name), patch, "person");
  await reconcile(sandbox, name);
}

const annotate = (sandbox: Sandbox, value: string | null): Promise<void> =>
  change(sandbox, { metadata: { annotations: { [REVOKE_ANNOTATION]: value } } });

function reasonOf({ api }: Sandbox, name = "web"): string {
  return Reflect.get(api.store.get(QUORATE_USER, at(name)) ?? {}, "status").conditions[0].reason;
}

/** Renews the user's certificate, and returns the new serial number. */
async function renew(sandbox: Sandbox): Promise<string> {
  const before = serialOf(sandbox);
  sandbox.time.skip(250 * DAY);
  await sandbox.time.run(MINUTE);
  await reconcile(sandbox, "web");
  assert.notEqual(serialOf(sandbox), before);
  return serialOf(sandbox);
}

function withUser(
  spec: object,
  act: (sandbox: Sandbox, serial: string) => Promise<void>,
): () => Promise<void> {
  const test = async (sandbox: Sandbox): Promise<void> => {
    await createUser(sandbox, "web", { ...CERTIFICATE, ...spec });
    await act(sandbox, serialOf(sandbox));
  };
  return () => settled(1, test, SPEC);
}

describe("the certificates of a QuorateUser", () => {
  it(
    "stay valid after a renewal and the loss of the Secret, are revoked with it, and stay so when the name is used again",
    withUser({}, async (sandbox, first) => {
      const second = await renew(sandbox);
      sandbox.api.store.delete(SECRET, at("web"));
      await reconcile(sandbox, "web");
      const third = serialOf(sandbox);
      assertRevoked(sandbox);
      await deleteUser(sandbox, "web");
      await createUser(sandbox, "web", CERTIFICATE);
      assertRevoked(sandbox, first, second, third);
      sandbox.time.skip(116 * DAY);
      await sandbox.time.run(MINUTE);
      assertRevoked(sandbox, second, third);
    }),
  );

  it(
    "are revoked by each new value of the annotation, and by one that comes back",
    withUser({}, async (sandbox) => {
      const serials = [];
      for (const value of ["1", "2"]) {
        serials.push(serialOf(sandbox));
        await annotate(sandbox, value);
      }
      sandbox.api.store.delete(SECRET, at("web"));
      const lost = entriesIn(sandbox.api.store.get(SECRET, at(RECORD))).find(
        ({ holder }) => holder,
      )?.serial;
      await reconcile(sandbox, "web");
      await annotate(sandbox, null);
      assertRevoked(sandbox, ...serials);
      const last = serialOf(sandbox);
      await annotate(sandbox, "2");
      assertRevoked(sandbox, ...serials, lost ?? "none", last);
      assert.notEqual(serialOf(sandbox), last);
    }),
  );

  it(
    "are revoked together with a generated password",
    withUser({ credential: "Password" }, async (sandbox, first) => {
      const before = textOf(sandbox, "web", "password");
      await annotate(sandbox, "1");
      const after = textOf(sandbox, "web", "password");
      await reconcile(sandbox, "web");
      assert.notEqual(after, before);
      assert.equal(textOf(sandbox, "web", "password"), after);
      assertRevoked(sandbox, first);
    }),
  );

  it(
    "are revoked when it changes to a password",
    withUser({}, async (sandbox, first) => {
      await change(sandbox, { spec: { credential: "Password" } });
      assertRevoked(sandbox, first);
    }),
  );

  it(
    "stay with a retained user, until a successor is deleted",
    withUser({ deletionPolicy: "Retain" }, async (sandbox, first) => {
      await deleteUser(sandbox, "web");
      await createUser(sandbox, "heir", { ...CERTIFICATE, userName: "web" });
      const second = serialOf(sandbox, "heir");
      assertRevoked(sandbox);
      await deleteUser(sandbox, "heir");
      assertRevoked(sandbox, first, second);
    }),
  );

  it(
    "cannot be revoked through another QuorateUser with the same user name",
    withUser({}, async (sandbox) => {
      await sandbox.time.run(2_000);
      await createUser(sandbox, "twin", { userName: "web" });
      await change(sandbox, { metadata: { annotations: { [REVOKE_ANNOTATION]: "1" } } }, "twin");
      await deleteUser(sandbox, "twin");
      assertRevoked(sandbox);
    }),
  );

  it(
    "include the one from before the record existed, and stay revoked when the cluster is created again",
    withUser({}, async (sandbox, first) => {
      sandbox.api.store.delete(SECRET, at(RECORD));
      await deleteUser(sandbox, "web");
      await sandbox.time.run(MINUTE);
      sandbox.api.store.delete(QUORATE_CLUSTER, at("kv"));
      await sandbox.time.run(MINUTE);
      sandbox.create(SPEC);
      await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(1));
      assertRevoked(sandbox, first);
    }),
  );

  it(
    "are renewed while the record cannot be written, and a revocation then says why it waits",
    withUser({}, async (sandbox, first) => {
      const error = new KubeError("forbidden", "denied by a policy");
      sandbox.api.faults.plan({ on: { verb: "update", name: RECORD }, times: Infinity, error });
      const second = await renew(sandbox);
      assert.equal(reasonOf(sandbox), "NotEnforced");
      await annotate(sandbox, "1");
      assert.equal(reasonOf(sandbox), "NotRevoked");
      sandbox.api.faults.clear();
      await reconcile(sandbox, "web");
      assertRevoked(sandbox, first, second);
    }),
  );

  it("fit into a Secret however many there are", () => {
    const now = YEAR.notBefore.getTime();
    const entries = Array.from({ length: 12_000 }, (_, at) => ({
      serial: `1${at.toString(16).toUpperCase().padStart(30, "0")}`,
      expires: now + DAY + at,
    }));
    const data = recordData(null, entries, CertificateAuthority.create("ca", YEAR), now);
    const record = { apiVersion: "v1", kind: "Secret", metadata: { name: RECORD }, data };
    const kept = entriesIn(record).length;
    assert.ok(
      Object.values(data).reduce((sum, each) => sum + Buffer.byteLength(each, "base64"), 0) <
        2 ** 20,
    );
    assert.ok(kept > 8_000, `${kept}`);
    assert.equal(incompleteUntil(record), entries.at(-kept - 1)?.expires);
  });

  it("stay revoked when newer ones fill the Secret", () => {
    const now = YEAR.notBefore.getTime();
    const holder = { resource: "web", user: "web", logsIn: true };
    const newer = Array.from({ length: 12_000 }, (_, at) => ({
      serial: `1${at}`,
      expires: now + 2 * DAY,
      holder,
    }));
    const entries = [{ serial: "AB", expires: now + DAY }, ...newer];
    const data = recordData(null, entries, CertificateAuthority.create("ca", YEAR), now);
    const list = readRevocationList(Buffer.from(data["revoked.crl"] ?? "", "base64"));
    assert.deepEqual(list.serials, new Set(["AB"]));
  });
});

describe("a QuorateUser", () => {
  it("gets no credential, and leaves a user of that name alone, while one of its roles is missing", () =>
    settled(
      1,
      async (sandbox) => {
        sandbox.world.users.set("admin", ["root"]);
        await createUser(sandbox, "guest", {
          ...CERTIFICATE,
          userName: "admin",
          roles: ["missing"],
        });
        assert.equal(sandbox.api.store.get(SECRET, at("guest")), null);
        assert.deepEqual(sandbox.world.users.get("admin"), ["root"]);
      },
      SPEC,
    ));

  it(
    "gets a new password for a leak even if its certificates cannot be revoked, and none after a rollback",
    withUser({ credential: "Password" }, async (sandbox) => {
      const password = (): string => textOf(sandbox, "web", "password");
      const leaked = password();
      sandbox.api.faults.plan({
        on: { verb: "update", name: RECORD },
        times: Infinity,
        error: new KubeError("forbidden", "denied"),
      });
      await annotate(sandbox, "1");
      assert.notEqual(password(), leaked);
      sandbox.api.faults.clear();
      await reconcile(sandbox, "web");
      const current = password();
      // The operator of 0.4.0 removes the annotation from the Secret.
      sandbox.api.store.mergePatch(
        SECRET,
        at("web"),
        { metadata: { annotations: { [REVOKE_ANNOTATION]: null } } },
        "person",
      );
      await reconcile(sandbox, "web");
      assert.equal(password(), current);
    }),
  );

  it("gets no credential while the members do not answer", () =>
    settled(
      1,
      async (sandbox) => {
        sandbox.world.cut.add("kv-0");
        await createUser(sandbox, "web", CERTIFICATE);
        assert.equal(sandbox.api.store.get(SECRET, at("web")), null);
      },
      SPEC,
    ));

  it(
    "loses a role, and is renewed, although another role is missing",
    withUser({ roles: ["root"] }, async (sandbox) => {
      await change(sandbox, { spec: { roles: ["missing"] } });
      assert.deepEqual(sandbox.world.users.get("web"), ["quorate.io/user/web"]);
      assert.equal(reasonOf(sandbox), "MembersRefused");
      await renew(sandbox);
    }),
  );

  it("is renewed although the Secret with its password is gone", () =>
    settled(
      1,
      async (sandbox) => {
        new Company().put(sandbox, "given", { password: "word" });
        await createUser(sandbox, "web", { passwordSecretRef: { name: "given" } });
        sandbox.api.store.delete(SECRET, at("given"));
        await renew(sandbox);
        assert.deepEqual(
          [reasonOf(sandbox), textOf(sandbox, "web", "password")],
          ["SecretNotFound", "word"],
        );
      },
      SPEC,
    ));
});
