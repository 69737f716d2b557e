/** When a member finds that its pod or its volume was copied from another namespace. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type Surroundings,
  findOriginalNamespace,
} from "../../../../../node/server/boot/copied-disk.ts";

function url(pod: string, namespace: string, service = "kv-peers"): string {
  return `https://${pod}.${service}.${namespace}.svc.cluster.local:2380`;
}

/** As the kubelet writes it. */
function hosts(namespace: string, domain = "cluster.local"): string {
  return `127.0.0.1\tlocalhost\n10.0.0.7\tkv-0.kv-peers.${namespace}.svc.${domain}\tkv-0\n`;
}

const AT_HOME: Surroundings = {
  advertised: url("kv-0", "a"),
  peers: [url("kv-1", "a"), url("kv-2", "a")],
  hosts: hosts("a"),
};

const ROWS: readonly (readonly [string, Partial<Surroundings>, string | null])[] = [
  ["a pod that was copied with its command line", { hosts: hosts("b") }, "a"],
  ["a volume that was copied", { advertised: url("kv-0", "b"), hosts: hosts("b") }, "a"],
  ["a member at home", {}, null],
  ["a pod without its name in the hosts file", { hosts: "" }, null],
  ["a kubelet with another DNS domain", { hosts: hosts("a", "example") }, null],
  ["an alias for another namespace", { hosts: hosts("b") + hosts("a") }, null],
  ["one further peer elsewhere", { peers: [url("kv-1", "b"), url("kv-2", "a")] }, null],
  ["a peer of another Service", { peers: [url("etcd-0", "b", "etcd")] }, null],
  ["a member outside Kubernetes", { advertised: "http://10.0.0.7:2380", hosts: hosts("b") }, null],
];

describe("the original", () => {
  for (const [what, changes, expected] of ROWS)
    it(`of ${what} is ${expected ?? "none"}`, () => {
      assert.equal(findOriginalNamespace({ ...AT_HOME, ...changes }), expected);
    });
});
