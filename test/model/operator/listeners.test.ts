/** Services and certificate names for clients from outside, on a modeled cluster. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "node:test";
import type { Secret } from "../../../operator/cluster/model/kube-types.ts";
import { NETWORK_POLICY, POD, SECRET, SERVICE } from "../../../operator/kube/resources.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, settled } from "./settled.ts";

const WITH_TLS = { unsafe: {} };
const LISTENER = {
  name: "public",
  hostNames: ["kv.example.com"],
  memberHostName: "kv-{ordinal}.example.com",
  annotations: { "external-dns.alpha.kubernetes.io/hostname": "{host}" },
};

interface Service {
  readonly metadata: { readonly name: string; readonly annotations?: Record<string, string> };
  readonly spec: { readonly type: string; readonly selector: Record<string, string> };
}

function services(sandbox: Sandbox): Map<string, Service> {
  const found = sandbox.api.store.all(SERVICE) as unknown as readonly Service[];
  return new Map(found.map((service) => [service.metadata.name, service]));
}

/** The names in the certificate of the members. */
function certified(sandbox: Sandbox): string {
  const secrets = sandbox.api.store.all(SECRET) as readonly Secret[];
  const held = secrets.find(({ metadata }) => metadata.name === "kv-server-tls");
  const pem = Buffer.from(held?.data?.["tls.crt"] ?? "", "base64").toString();
  return new X509Certificate(pem).subjectAltName ?? "";
}

describe("listeners", () => {
  it("have a Service for all members and one for each, with its names in the certificate, and go again", async () => {
    await settled(
      43,
      async (sandbox) => {
        const pods = sandbox.api.store.all(POD).map(({ metadata }) => metadata.uid);
        const before = [...services(sandbox).keys()];
        sandbox.edit({ listeners: [LISTENER] });
        await sandbox.time.until("the certificate has the names", 5 * MINUTE, () =>
          ["kv.example.com", "kv-0.example.com", "kv-2.example.com"].every((name) =>
            certified(sandbox).includes(`DNS:${name}`),
          ),
        );
        const made = services(sandbox);
        assert.deepEqual([...made.keys()].filter((name) => !before.includes(name)).toSorted(), [
          "kv-public",
          "kv-public-0",
          "kv-public-1",
          "kv-public-2",
        ]);
        const [shared, first] = [made.get("kv-public"), made.get("kv-public-1")];
        assert.equal(shared?.spec.type, "LoadBalancer");
        assert.equal(shared.spec.selector["statefulset.kubernetes.io/pod-name"], undefined);
        assert.equal(first?.spec.selector["statefulset.kubernetes.io/pod-name"], "kv-1");
        const key = "external-dns.alpha.kubernetes.io/hostname";
        assert.equal(shared.metadata.annotations?.[key], "kv.example.com");
        assert.equal(first.metadata.annotations?.[key], "kv-1.example.com");

        sandbox.edit({ listeners: [] });
        await sandbox.time.until("only the cluster's own Services are left", 5 * MINUTE, () => {
          return [...services(sandbox).keys()].join() === before.join();
        });
        await sandbox.time.run(5 * MINUTE);
        assert.doesNotMatch(certified(sandbox), /example\.com/);
        const after = sandbox.api.store.all(POD).map(({ metadata }) => metadata.uid);
        assert.deepEqual(after, pods, "no member restarted");
      },
      WITH_TLS,
    );
  });

  it("let in only the allowed clients, and always the operator, members and backups", async () => {
    await settled(44, async (sandbox) => {
      const from = { namespaceSelector: { matchLabels: { team: "orders" } } };
      const policy = (): string => JSON.stringify(sandbox.api.store.all(NETWORK_POLICY));
      assert.doesNotMatch(policy(), /quorate-system/);
      sandbox.edit({ allowedClients: [from] });
      await sandbox.time.until("the policy has it", 5 * MINUTE, () => policy().includes("orders"));
      const [found] = sandbox.api.store.all(NETWORK_POLICY) as unknown as readonly {
        spec: {
          ingress: readonly { from?: readonly object[]; ports: readonly { port: number }[] }[];
        };
      }[];
      const rules = new Map(
        found?.spec.ingress.flatMap(({ from: sources, ports }) =>
          ports.map(({ port }) => [port, sources]),
        ),
      );
      assert.equal(rules.get(2381), undefined, "any pod may read metrics");
      assert.deepEqual(rules.get(2379), [
        from,
        ...(rules.get(2380) ?? []),
        { podSelector: { matchLabels: { "app.kubernetes.io/name": "quorate-transfer" } } },
        {
          namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "quorate-system" } },
        },
      ]);
    });
  });
});
