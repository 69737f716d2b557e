/** A QuorateUser is ready only if the cluster enforces its permissions, and rejects the credentials that were revoked. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { layoutOf } from "../../../operator/cluster/objects/stateful-set.ts";
import { POD, QUORATE_USER, SECRET } from "../../../operator/kube/resources.ts";
import { REVOKE_ANNOTATION } from "../../../operator/users/secret.ts";
import { Company, textOf } from "./company.ts";
import { at } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, started } from "./settled.ts";
import { createUser, reconcile, userCondition } from "./users.ts";

const DAY = 24 * 60 * MINUTE;
const AUTH = { auth: { rootSecretRef: { name: "root" } } };
const WEB = { credential: "Certificate", permissions: [{ prefix: "web/" }] } as const;

const hasSecret = ({ api }: Sandbox, name = "web"): boolean =>
  api.store.get(SECRET, at(name)) !== null;
const layouts = ({ api }: Sandbox): string[] => api.store.all(POD).map(layoutOf);

function withCluster(spec: object, act: (sandbox: Sandbox) => Promise<void>): () => Promise<void> {
  const whole = { replicas: 1, unsafe: { plaintext: false }, ...spec };
  const test = async (sandbox: Sandbox): Promise<void> => {
    new Company().put(sandbox, "root", { password: "word of root" });
    await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(whole.replicas));
    await act(sandbox);
  };
  return () => started(1, test, whole);
}

/** Reconciles the user `web` after this many minutes, and resolves to its condition Ready. */
async function readyAfter(sandbox: Sandbox, minutes: number): Promise<string> {
  await sandbox.time.run(minutes * MINUTE);
  await reconcile(sandbox, "web");
  return userCondition(sandbox, "web");
}

function revoke(sandbox: Sandbox, value: string | null = "1"): Promise<string> {
  const metadata = { annotations: { [REVOKE_ANNOTATION]: value } };
  sandbox.api.store.mergePatch(QUORATE_USER, at("web"), { metadata }, "person");
  return readyAfter(sandbox, 0);
}

describe("while authentication is off, a QuorateUser", () => {
  it(
    "with limited permissions is stalled, and gets its Secret once authentication is on",
    withCluster({}, async (sandbox) => {
      await createUser(sandbox, "web", WEB);
      assert.match(userCondition(sandbox, "web", "Stalled"), /^True AuthenticationRequired/);
      assert.deepEqual([hasSecret(sandbox), sandbox.world.users.has("web")], [false, false]);
      sandbox.edit(AUTH);
      assert.match(await readyAfter(sandbox, 1), /^True CanLogIn/);
      assert.ok(hasSecret(sandbox));
    }),
  );

  it(
    "gets a Secret only if it may use all keys anyway",
    withCluster({}, async (sandbox) => {
      const specs = {
        admin: { roles: ["root"] },
        writer: { permissions: [{ prefix: "" }] },
        reader: { permissions: [{ prefix: "", access: "Read" }] },
        nothing: {},
      } as const;
      for (const [name, spec] of Object.entries(specs)) await createUser(sandbox, name, spec);
      const withSecret = Object.keys(specs).filter((name) => hasSecret(sandbox, name));
      assert.deepEqual(withSecret, ["admin", "writer"]);
    }),
  );

  it(
    "gets a Secret with usersWithoutAuth, and is renewed after that field is gone",
    withCluster({ unsafe: { plaintext: false, usersWithoutAuth: true } }, async (sandbox) => {
      await createUser(sandbox, "web", WEB);
      assert.match(userCondition(sandbox, "web"), /^True NotEnforced/);
      const first = textOf(sandbox, "web", "tls.crt");
      sandbox.edit({ unsafe: { usersWithoutAuth: false } });
      sandbox.time.skip(250 * DAY);
      assert.match(await readyAfter(sandbox, 1), /^False AuthenticationRequired/);
      assert.ok(![first, ""].includes(textOf(sandbox, "web", "tls.crt")));
    }),
  );
});

describe("a revocation", () => {
  it(
    "is reported as done only after the members' volumes have had the time to show it",
    withCluster(AUTH, async (sandbox) => {
      await createUser(sandbox, "web", { ...WEB, credential: "Password" });
      for (const value of ["1", "2", "2"]) {
        assert.match(await revoke(sandbox, value), /^False Revoking/);
        assert.match(await readyAfter(sandbox, 4), /^False Revoking/);
        assert.match(await readyAfter(sandbox, 1.1), /^True .*reject .* certificates and password/);
        if (value === "2") assert.match(await revoke(sandbox, null), /^True .*Secret web$/);
      }
      const reasons = sandbox.events.map(({ reason }) => reason);
      assert.equal(reasons.filter((reason) => reason === "Revoking").length, 3);
    }),
  );

  it(
    "waits for a member that is not ready, but only once",
    withCluster({ ...AUTH, replicas: 3 }, async (sandbox) => {
      await createUser(sandbox, "web", WEB);
      await revoke(sandbox);
      await sandbox.time.run(5 * MINUTE);
      sandbox.world.cut.add("kv-2");
      assert.match(await readyAfter(sandbox, 1), /^False Revoking: .*kv-2 is not ready/);
      sandbox.world.cut.clear();
      assert.match(await readyAfter(sandbox, 1), /^True/);
      sandbox.world.cut.add("kv-2");
      assert.match(await readyAfter(sandbox, 1), /^True/);
    }),
  );

  it(
    "rolls out the layout v3, unless the spec names a layout",
    withCluster({ ...AUTH, layoutRevision: "v2" }, async (sandbox) => {
      await createUser(sandbox, "web", WEB);
      await revoke(sandbox);
      assert.match(await readyAfter(sandbox, 10), /^False NotRevoked: .*names the layout v2/);
      assert.deepEqual(layouts(sandbox), ["v2"]);
      sandbox.edit({ layoutRevision: null } as never);
      assert.match(await readyAfter(sandbox, 0), /^False Revoking: .*until they have restarted/);
      assert.match(await readyAfter(sandbox, 5), /^True/);
      assert.deepEqual([layouts(sandbox), sandbox.condition("AccessAtRisk")], [["v3"], "False"]);
    }),
  );

  it(
    "is not done, and restarts nothing, while members read another list",
    withCluster(
      { ...AUTH, layoutRevision: "v2", server: { extraArgs: { "client-crl-file": "/mine" } } },
      async (sandbox) => {
        sandbox.edit({ layoutRevision: null } as never);
        await createUser(sandbox, "web", WEB);
        await revoke(sandbox);
        assert.match(
          await readyAfter(sandbox, 10),
          /^False NotRevoked: .*your own revocation list/,
        );
        assert.deepEqual(layouts(sandbox), ["v2"]);
      },
    ),
  );

  for (const mode of ["Mutual", "Server"])
    it(
      `is not done before a password from passwordSecretRef has changed, with the mode ${mode}`,
      withCluster({ ...AUTH, tls: { client: { mode } } }, async (sandbox) => {
        const stillWorks = /^False NotRevoked: .*put a new password into the Secret given/;
        new Company().put(sandbox, "given", { password: "leaked" });
        await createUser(sandbox, "web", { passwordSecretRef: { name: "given" } });
        assert.match(await revoke(sandbox), stillWorks);
        sandbox.api.store.delete(SECRET, at("web"));
        assert.match(await readyAfter(sandbox, 6), stillWorks);
        new Company().put(sandbox, "given", { password: "new" });
        assert.match(await readyAfter(sandbox, 0), /^True .*reject .*password/);
        sandbox.api.store.delete(SECRET, at("web"));
        assert.match(await readyAfter(sandbox, 0), /^True/);
      }),
    );

  it(
    "is not done while the cluster asks for no credential",
    withCluster({ tls: { client: { mode: "Server" } } }, async (sandbox) => {
      await createUser(sandbox, "web", { roles: ["root"] });
      assert.match(
        await revoke(sandbox),
        /^False NotRevoked: .*neither a certificate nor a password/,
      );
    }),
  );

  it(
    "is not done while the cluster hibernates with the earlier password",
    withCluster(AUTH, async (sandbox) => {
      await createUser(sandbox, "web");
      sandbox.edit({ replicas: 0 });
      assert.match(await readyAfter(sandbox, 2), /^True/);
      assert.match(await revoke(sandbox), /^False ClusterNotReady/);
    }),
  );
});
