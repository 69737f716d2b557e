// @needs control-plane
/** The operator with rights in one namespace only: the namespace can be deleted, with all that the operator holds there. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { NAMESPACED_RULES, OWN_RULES, type Permission } from "../../../operator/api/rbac.ts";
import type { KubeObject, Resource } from "../../../operator/kube/api.ts";
import { KubeClient } from "../../../operator/kube/client.ts";
import { Credentials } from "../../../operator/kube/credentials.ts";
import {
  NAMESPACE as NAMESPACES,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  apiVersion,
} from "../../../operator/kube/resources.ts";
import { systemTime } from "../../../src/process/time.ts";
import { Cluster } from "../../support/cluster.ts";
import { ControlPlane } from "../../support/control-plane.ts";
import { run, tool, until } from "../../support/tools.ts";
import { backupSpec } from "../../model/operator/backup-sandbox.ts";
import { OperatorProcess } from "./process.ts";

const CRDS = join(import.meta.dirname, "../../../manifests/crd");
const ACCOUNT = { kind: "ServiceAccount", name: "operator", namespace: "home" };
const GROUP = "rbac.authorization.k8s.io";
const ROLE: Resource = {
  group: GROUP,
  version: "v1",
  kind: "Role",
  plural: "roles",
  namespaced: true,
};
const ROLE_BINDING: Resource = { ...ROLE, kind: "RoleBinding", plural: "rolebindings" };

describe("the operator with rights in one namespace", () => {
  let cluster: Cluster;
  let plane: ControlPlane;
  let credentials: Credentials;
  let person: KubeClient;
  let operator: OperatorProcess;

  before(async () => {
    cluster = await Cluster.start({ product: "quorate", members: 1, flags: ["--log-level=error"] });
    plane = await ControlPlane.start(cluster.members.map(({ clientUrl }) => clientUrl));
    credentials = new Credentials({ kubeconfig: plane.kubeconfig }, systemTime);
    person = new KubeClient({ credentials, time: systemTime, userAgent: "test" });
    await kubectl("apply", "--server-side", "-f", CRDS);
    await kubectl("wait", "--for=condition=Established", "--timeout=60s", "-f", CRDS);
    for (const [name, rules] of [
      ["home", OWN_RULES],
      ["data", NAMESPACED_RULES],
    ] as const) {
      await person.create(NAMESPACES, { apiVersion: "v1", kind: "Namespace", metadata: { name } });
      await permit(name, rules);
    }
    operator = await OperatorProcess.start({
      name: "operator-0",
      namespace: "home",
      kubeconfig: impersonating(),
      flags: ["--watch-namespaces=data"],
    });
  });
  after(async () => {
    await operator.end("SIGKILL");
    await credentials.close();
    await plane.stop();
    await cluster.stop();
  });

  async function kubectl(...args: readonly string[]): Promise<void> {
    const command = [tool("kubectl"), `--kubeconfig=${plane.kubeconfig}`, ...args];
    const { code, stderr } = await run(command, { timeoutMs: 90_000 });
    assert.equal(code, 0, stderr);
  }

  async function permit(namespace: string, rules: readonly Permission[]): Promise<void> {
    const metadata = { name: "operator", namespace };
    const head = { apiVersion: `${GROUP}/v1`, metadata };
    const plain = rules.map(({ apiGroups, resources, verbs }) => ({ apiGroups, resources, verbs }));
    const role: KubeObject & { rules: object } = { ...head, kind: "Role", rules: plain };
    await person.create(ROLE, role);
    const binding: KubeObject & { roleRef: object; subjects: object } = {
      ...head,
      kind: "RoleBinding",
      roleRef: { apiGroup: GROUP, kind: "Role", name: "operator" },
      subjects: [ACCOUNT],
    };
    await person.create(ROLE_BINDING, binding);
  }

  /** A kubeconfig that impersonates the operator's ServiceAccount. */
  function impersonating(): string {
    const config = JSON.parse(readFileSync(plane.kubeconfig, "utf8")) as {
      users: { user: Record<string, string> }[];
    };
    const account = `system:serviceaccount:${ACCOUNT.namespace}:${ACCOUNT.name}`;
    for (const { user } of config.users) user["as"] = account;
    const path = join(plane.folder, "kubeconfig-operator");
    writeFileSync(path, JSON.stringify(config));
    return path;
  }

  it("holds volumes and stored files by finalizers, and lets them go when the namespace is deleted", async () => {
    const make = async (resource: Resource, name: string, spec: object): Promise<void> => {
      const metadata = { name, namespace: "data" };
      const head = { apiVersion: apiVersion(resource), kind: resource.kind, metadata };
      const object: KubeObject & { spec: object } = { ...head, spec };
      await person.create(resource, object);
    };
    const retention = { onDelete: "Delete" };
    await make(QUORATE_CLUSTER, "kv", { storage: { size: "8Gi", retention } });
    await make(QUORATE_BACKUP, "kv-1", { ...backupSpec(), deletionPolicy: "Delete" });
    for (const [resource, name] of [
      [QUORATE_CLUSTER, "kv"],
      [QUORATE_BACKUP, "kv-1"],
    ] as const)
      await until(`${name} is held`, 90_000, async () => {
        const object = await person.get(resource, { namespace: "data", name });
        return (object?.metadata.finalizers ?? []).length > 0;
      });
    const ref = { namespace: null, name: "data" };
    await person.delete(NAMESPACES, ref);
    await until("the namespace is gone", 120_000, async () => {
      return (await person.get(NAMESPACES, ref)) === null;
    });
  });
});
