/** `spec.auth` holds from the first client on, and stays in force. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CONFIG_MAP, POD, SERVICE } from "../../../operator/kube/resources.ts";
import { Company } from "./company.ts";
import { disableAuthBeforeUpgrade } from "./earlier-trust.ts";
import { at } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, conditionOf, settled, started } from "./settled.ts";
import { backUp, restoreBackup } from "./users.ts";

const AUTH = { auth: { rootSecretRef: { name: "root" } } };
const LISTENERS = { listeners: [{ name: "outside", memberHostName: "kv-{ordinal}.example.com" }] };

const putPassword = (sandbox: Sandbox): void =>
  new Company().put(sandbox, "root", { password: "word of root" });

/** The Services for clients that select a member. */
function openServices({ api }: Sandbox): string[] {
  const podLabels = api.store
    .all(POD)
    .map(({ metadata: { name, labels } }): Record<string, string> => ({
      ...labels,
      "statefulset.kubernetes.io/pod-name": name,
    }));
  const selects = (selector: object): boolean =>
    podLabels.some((labels) =>
      Object.entries(selector).every(([key, value]) => labels[key] === value),
    );
  return api.store
    .all(SERVICE)
    .filter(
      (service) =>
        service.metadata.name !== "kv-peers" && selects(Reflect.get(service, "spec").selector),
    )
    .map(({ metadata }) => metadata.name);
}

/** Records whenever a Service leads to a member while authentication is off. */
function watchForGaps(sandbox: Sandbox): string[] {
  const gaps: string[] = [];
  const look = (): void => {
    if (sandbox.world.rootPassword === null) gaps.push(...openServices(sandbox));
    sandbox.time.after(50, look);
  };
  look();
  return gaps;
}

async function withAuth(act: (sandbox: Sandbox) => Promise<void>): Promise<void> {
  const test = async (sandbox: Sandbox): Promise<void> => {
    putPassword(sandbox);
    await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(1));
    await act(sandbox);
  };
  await started(1, test, { ...AUTH, replicas: 1 });
}

describe("the Services for clients", () => {
  it("select no member of a new cluster before authentication is on, even if the journal is lost", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      const gaps = watchForGaps(sandbox);
      await sandbox.time.run(2 * MINUTE);
      assert.match(
        conditionOf(sandbox, "Stalled"),
        /the Secret root does not exist.*select no member/,
      );
      sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
      await sandbox.time.run(MINUTE);
      putPassword(sandbox);
      await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(gaps, []);
      assert.equal(openServices(sandbox).length, 5);
    };
    await started(1, test, { ...AUTH, ...LISTENERS });
  });

  it("select no member that was restored from a backup without authentication", () =>
    withAuth(async (sandbox) => {
      backUp(sandbox);
      sandbox.restores.password = null;
      const gaps = watchForGaps(sandbox);
      await restoreBackup(sandbox);
      await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(1));
      assert.deepEqual([gaps, openServices(sandbox)], [[], ["kv-client"]]);
    }));

  it("select the members of restored data whose root password the operator does not know", () =>
    withAuth(async (sandbox) => {
      backUp(sandbox);
      sandbox.restores.password = "of last year";
      sandbox.task("back", {
        restore: {
          from: { pvc: { claimName: "shelf", path: "kv.db" } },
          acknowledgeDataLoss: true,
        },
      });
      await sandbox.time.until(
        "they are selected",
        5 * MINUTE,
        () => sandbox.restores.hasRestored && openServices(sandbox).length > 0,
      );
    }));

  it("keep the members of a running cluster when auth is added, and when the journal is lost", async () => {
    await settled(1, async (sandbox) => {
      sandbox.onAction = () => assert.deepEqual(openServices(sandbox), ["kv-client"]);
      sandbox.edit(AUTH);
      await sandbox.time.run(MINUTE);
      assert.match(conditionOf(sandbox, "Stalled"), /does not exist.*serve without authentication/);
      sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
      await sandbox.time.run(MINUTE);
      assert.deepEqual(sandbox.failures, []);
    });
  });
});

describe("authentication that someone turns off", () => {
  it("is turned on again, with a warning", () =>
    withAuth(async (sandbox) => {
      sandbox.world.rootPassword = null;
      await sandbox.time.run(10_000);
      assert.equal(sandbox.world.rootPassword, "word of root");
      assert.ok(
        sandbox.events.some(
          ({ type, reason }) => type === "Warning" && reason === "AuthenticationOff",
        ),
      );
      assert.equal(sandbox.condition("AccessAtRisk"), "False");
    }));

  it("is turned on again if it was off before the upgrade", () =>
    withAuth(async (sandbox) => {
      disableAuthBeforeUpgrade(sandbox);
      await sandbox.time.run(MINUTE);
      assert.equal(sandbox.world.rootPassword, "word of root");
      assert.equal(sandbox.condition("AccessAtRisk"), "False");
    }));

  it("stays off without spec.auth, and comes back with it", () =>
    withAuth(async (sandbox) => {
      sandbox.edit({ auth: null } as never);
      sandbox.world.rootPassword = null;
      await sandbox.time.run(MINUTE);
      assert.equal(sandbox.world.rootPassword, null);
      sandbox.edit(AUTH);
      await sandbox.time.run(MINUTE);
      assert.equal(sandbox.world.rootPassword, "word of root");
    }));
});
