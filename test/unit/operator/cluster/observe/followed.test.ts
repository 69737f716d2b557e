/** How the members of a cluster reach the one that its spec names. */
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { FollowSpec, QuorateCluster } from "../../../../../operator/api/gen/types.ts";
import { findFollowed } from "../../../../../operator/cluster/observe/followed.ts";
import { followArguments, followVolumes } from "../../../../../operator/cluster/objects/follow.ts";
import type { KubeObject } from "../../../../../operator/kube/api.ts";
import { QUORATE_CLUSTER, SECRET } from "../../../../../operator/kube/resources.ts";
import { systemTime } from "../../../../../src/process/time.ts";
import { FakeApi } from "../../../../model/operator/fake-api/fake-api.ts";
import { customKind } from "../../../../model/operator/fake-api/kinds.ts";

const endpoints = ["https://10.0.0.5:2379", "https://10.0.0.6:2379"];

describe("the cluster that spec.follow names", () => {
  let api: FakeApi;
  beforeEach(() => {
    const kinds = [customKind(QUORATE_CLUSTER)];
    api = new FakeApi({ time: systemTime, kinds, namespaces: ["data"] });
  });

  const find = async (follow: FollowSpec) => {
    const metadata = { name: "copy", namespace: "data" };
    const spec: QuorateCluster["spec"] = { storage: { size: "8Gi" }, follow };
    return await findFollowed(api.operator, { metadata, spec });
  };
  const why = async (follow: FollowSpec): Promise<string> => {
    const found = await find(follow);
    assert.ok(found?.known === false);
    return found.why;
  };
  const secret = (name: string, data: Readonly<Record<string, string>>): void => {
    const encoded = Object.entries(data).map(([key, text]) => [key, btoa(text)]);
    const metadata = { name, namespace: "data" };
    const object = {
      apiVersion: "v1",
      kind: "Secret",
      metadata,
      data: Object.fromEntries(encoded),
    };
    api.store.create(SECRET, object, "person");
  };
  const cluster = (spec: object, endpoint?: string): void => {
    const metadata = { name: "kv", namespace: "data" };
    const object = { apiVersion: "quorate.io/v1alpha1", kind: "QuorateCluster", metadata, spec };
    api.store.create(QUORATE_CLUSTER, object as KubeObject, "person");
    if (endpoint !== undefined) api.setStatus(QUORATE_CLUSTER, metadata, { endpoint });
  };
  const flags = async (follow: FollowSpec): Promise<readonly string[]> => {
    const found = await find(follow);
    assert.ok(found?.known === true, JSON.stringify(found));
    return followArguments(found.value);
  };

  it("is reached with the certificate and the user of its Secrets", async () => {
    secret("tls", { "ca.crt": "ca", "tls.crt": "cert", "tls.key": "key" });
    secret("user", { username: "mover\n", password: "secret" });
    const access = { tlsSecretRef: { name: "tls" }, userSecretRef: { name: "user" } };
    assert.deepEqual(await flags({ etcd: { endpoints, serverName: "etcd.local", ...access } }), [
      "--follow-endpoints=https://10.0.0.5:2379,https://10.0.0.6:2379",
      "--follow-server-name=etcd.local",
      "--follow-trusted-ca-file=/etc/quorate/follow/tls/ca.crt",
      "--follow-cert-file=/etc/quorate/follow/tls/tls.crt",
      "--follow-key-file=/etc/quorate/follow/tls/tls.key",
      "--follow-user=mover",
      "--follow-password-file=/etc/quorate/follow/user/password",
    ]);
    const found = await find({ etcd: { endpoints, ...access } });
    assert.ok(found?.known === true);
    const { volumes, mounts } = followVolumes(found.value);
    assert.deepEqual([volumes.length, mounts.length], [2, 2]);
  });

  it("needs no client certificate if its members ask for none", async () => {
    secret("ca", { "ca.crt": "ca" });
    const found = await flags({ cluster: { endpoints, tlsSecretRef: { name: "ca" } } });
    assert.ok(found.some((flag) => flag.startsWith("--follow-trusted-ca-file=")));
    assert.ok(!found.some((flag) => flag.startsWith("--follow-cert-file=")));
  });

  it("is told apart from a Secret that is missing or incomplete", async () => {
    const tls = { etcd: { endpoints, tlsSecretRef: { name: "tls" } } };
    assert.equal(await why(tls), "there is no Secret tls: create it");
    secret("tls", { "tls.crt": "cert" });
    assert.equal(
      await why(tls),
      "the Secret tls has no ca.crt: add the missing keys to the Secret",
    );
    secret("user", { username: "" });
    const user = { etcd: { endpoints, userSecretRef: { name: "user" } } };
    assert.equal(
      await why(user),
      "the Secret user has no username and no password: add the missing keys to the Secret",
    );
  });

  it("of the same namespace is reached by its Service, with the operator's own certificate", async () => {
    const follow = { cluster: { clusterRef: { name: "kv" }, maxStaleness: "5s" } };
    assert.equal(await why(follow), "there is no QuorateCluster kv: create it");
    cluster({ storage: { size: "8Gi" } }, "https://kv.example.com:2379");
    assert.deepEqual(await flags(follow), [
      "--follow-endpoints=https://kv-client.data.svc:2379",
      "--follow-trusted-ca-file=/etc/quorate/follow/tls/ca.crt",
      "--follow-cert-file=/etc/quorate/follow/tls/tls.crt",
      "--follow-key-file=/etc/quorate/follow/tls/tls.key",
      "--follow-max-staleness=5s",
    ]);
  });

  it("of the same namespace gets root's password where certificates do not name users", async () => {
    const auth = { rootSecretRef: { name: "root" } };
    cluster({ unsafe: { plaintext: true }, storage: { size: "8Gi" }, auth }, "http://x:2379");
    assert.deepEqual(await flags({ cluster: { clusterRef: { name: "kv" } } }), [
      "--follow-endpoints=http://kv-client.data.svc:2379",
      "--follow-user=root",
      "--follow-password-file=/etc/quorate/follow/user/password",
    ]);
  });

  it("must have started, and be another one", async () => {
    cluster({ storage: { size: "8Gi" } });
    assert.match(await why({ cluster: { clusterRef: { name: "kv" } } }), /has not started yet/);
    assert.match(await why({ cluster: { clusterRef: { name: "copy" } } }), /cannot follow itself/);
  });
});
