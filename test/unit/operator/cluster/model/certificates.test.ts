// @slow
/** The names in certificates, their renewal, and the rotation of the CA while clients continue. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "node:test";
import { POD, QUORATE_CLUSTER, SECRET } from "../../../../../operator/kube/resources.ts";
import { ROTATE_ANNOTATION } from "../../../../../operator/cluster/plan/security/ca-rotation.ts";
import type { Secret } from "../../../../../operator/cluster/model/kube-types.ts";
import { CLUSTER, type Sandbox } from "../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../model/operator/settled.ts";
import { NAMESPACE } from "../../../../model/operator/world.ts";

const TLS = { unsafe: { plaintext: false } };
const DAY_MS = 86_400_000;

function textOf({ api }: Sandbox, name: string, key: string): string {
  const secret = api.store.get(SECRET, { namespace: NAMESPACE, name }) as Secret | null;
  return Buffer.from(secret?.data?.[key] ?? "", "base64").toString();
}

function certificateOf(sandbox: Sandbox, name: string): X509Certificate {
  return new X509Certificate(textOf(sandbox, name, "tls.crt"));
}

function podUids({ api }: Sandbox): (string | undefined)[] {
  return api.store.all(POD).map(({ metadata }) => metadata.uid);
}

describe("a cluster's certificates", () => {
  it("contain all names of the members and of the Service", async () => {
    await settled(
      81,
      async (sandbox) => {
        const server = certificateOf(sandbox, "kv-server-tls");
        const peer = certificateOf(sandbox, "kv-peer-tls");
        for (const pod of ["kv-0", "kv-6"])
          for (const domain of ["svc", "svc.cluster.local"]) {
            const host = `${pod}.kv-peers.data.${domain}`;
            assert.notEqual(server.checkHost(host), undefined, host);
            assert.notEqual(peer.checkHost(host), undefined, host);
          }
        for (const host of ["kv-client", "kv-client.data", "kv-client.data.svc", "kv.example.com"])
          assert.notEqual(server.checkHost(host), undefined, host);
        assert.equal(server.checkIP("127.0.0.1"), "127.0.0.1");
        const authority = certificateOf(sandbox, "kv-ca");
        for (const name of ["kv-client-tls", "kv-operator-tls"])
          assert.ok(certificateOf(sandbox, name).verify(authority.publicKey), name);
        await sandbox.time.run(1);
      },
      { ...TLS, tls: { client: { extraNames: ["kv.example.com"] } } },
    );
  });

  it("are renewed after two thirds of their lifetime, and no pod restarts", async () => {
    await settled(
      82,
      async (sandbox) => {
        const before = certificateOf(sandbox, "kv-peer-tls");
        const pods = podUids(sandbox);
        const end = Date.parse(before.validTo);
        const reconciler = { ...sandbox.reconciler(), now: () => end - 100 * DAY_MS };
        const stop = new AbortController();
        const operating = sandbox.operate(reconciler, stop.signal);
        await sandbox.time.until("renewed", MINUTE, () => {
          return certificateOf(sandbox, "kv-peer-tls").serialNumber !== before.serialNumber;
        });
        await sandbox.time.run(MINUTE);
        stop.abort();
        await sandbox.time.run(10);
        await operating;
        assert.deepEqual(podUids(sandbox), pods);
      },
      TLS,
    );
  });

  it("are issued again by the same CA when their Secret is deleted, and no pod restarts", async () => {
    await settled(
      84,
      async (sandbox) => {
        const before = certificateOf(sandbox, "kv-server-tls");
        const pods = podUids(sandbox);
        sandbox.api.store.delete(SECRET, { namespace: NAMESPACE, name: "kv-server-tls" });
        await sandbox.time.until("reissued", MINUTE, () => {
          const text = textOf(sandbox, "kv-server-tls", "tls.crt");
          return text !== "" && new X509Certificate(text).serialNumber !== before.serialNumber;
        });
        await sandbox.time.run(MINUTE);
        const authority = certificateOf(sandbox, "kv-ca");
        assert.ok(certificateOf(sandbox, "kv-server-tls").verify(authority.publicKey));
        assert.deepEqual(podUids(sandbox), pods);
      },
      TLS,
    );
  });
});

/** A client that reads its Secret with this delay. */
class LateClient {
  readonly #sandbox: Sandbox;
  readonly #lateMs: number;
  readonly #seen: { readonly at: number; readonly ca: string; readonly cert: string }[] = [];

  constructor(sandbox: Sandbox, lateMs: number) {
    this.#sandbox = sandbox;
    this.#lateMs = lateMs;
  }

  /** Members that the client could not talk to now. */
  refusals(): string[] {
    const { time, world } = this.#sandbox;
    const at = time.now();
    const [cert = "", ca = ""] = ["tls.crt", "ca.crt"].map((key) =>
      textOf(this.#sandbox, "kv-client-tls", key),
    );
    this.#seen.push({ at, ca, cert });
    const late = this.#seen.findLast((each) => each.at <= at - this.#lateMs) ?? this.#seen[0];
    if (late === undefined) return [];
    const tls = { ...late, key: "", serverNames: [] };
    return ["kv-0", "kv-1", "kv-2"].flatMap((pod) => world.tls.refusal(pod, tls) ?? []);
  }
}

interface Replacement {
  readonly before: string;
  readonly pods: readonly unknown[];
  /** Members that another member or the client could not talk to, at any moment. */
  readonly refused: ReadonlySet<string>;
  /** The highest number of CAs that a member trusted at the same time. */
  readonly most: number;
}

/** Members check their files every few seconds. */
const LOOK_MS = 3_000;

/** Runs until the rotation is complete, and checks `client` all the time. */
async function untilReplaced(sandbox: Sandbox, client: LateClient): Promise<Replacement> {
  const before = textOf(sandbox, "kv-peer-tls", "ca.crt");
  const pods = podUids(sandbox);
  const refused = new Set<string>();
  let most = 0;
  let lookedAt = 0;
  await sandbox.time.until("replaced", 20 * MINUTE, () => {
    if (sandbox.time.now() < lookedAt + LOOK_MS) return false;
    lookedAt = sandbox.time.now();
    for (const each of [...sandbox.world.tls.strangers(), ...client.refusals()]) refused.add(each);
    const held = sandbox.world.tls.report("kv-0", sandbox.time.now()).peer;
    most = Math.max(most, held?.authorities.length ?? 0);
    const last = sandbox.journal?.history.at(-1);
    return last?.message === "every member trusts only the new CA" && sandbox.isSettled(3);
  });
  return { before, pods, refused, most };
}

const OVERLAP = { unsafe: { plaintext: false }, tls: { authorityOverlap: "3m" } };

function assertPeerCaReplaced(sandbox: Sandbox): void {
  assert.notEqual(textOf(sandbox, "kv-peer-authority", "previous.crt"), "");
  assert.equal(
    textOf(sandbox, "kv-peer-tls", "ca.crt"),
    textOf(sandbox, "kv-peer-authority", "tls.crt"),
  );
}

describe("the operator's CA", () => {
  it("is rotated on request, and no client that follows within the overlap is rejected", async () => {
    await settled(
      83,
      async (sandbox) => {
        const ref = { namespace: NAMESPACE, name: CLUSTER };
        const metadata = { annotations: { [ROTATE_ANNOTATION]: "1" } };
        sandbox.api.store.mergePatch(QUORATE_CLUSTER, ref, { metadata }, "person");
        const client = new LateClient(sandbox, 2 * MINUTE);
        const { before, pods, refused, most } = await untilReplaced(sandbox, client);
        assert.deepEqual([...refused], []);
        assert.equal(most, 2, "both were trusted for a while");
        const bundle = textOf(sandbox, "kv-server-tls", "ca.crt");
        assert.equal(bundle, textOf(sandbox, "kv-ca", "tls.crt"));
        assertPeerCaReplaced(sandbox);
        assert.notEqual(bundle, before);
        assert.deepEqual(podUids(sandbox), pods);
        await sandbox.time.run(5 * MINUTE);
        const turns = sandbox.journal?.history.filter(({ type }) => type === "RotateAuthority");
        assert.equal(turns?.length, 3, "once for each phase");
      },
      OVERLAP,
    );
  });

  it("does not delay other changes between the phases of its rotation", async () => {
    await settled(
      86,
      async (sandbox) => {
        const ref = { namespace: NAMESPACE, name: CLUSTER };
        const metadata = { annotations: { [ROTATE_ANNOTATION]: "1" } };
        sandbox.api.store.mergePatch(QUORATE_CLUSTER, ref, { metadata }, "person");
        const reported = (): { reason?: string; message?: string } =>
          sandbox.cluster.status?.conditions?.find(({ type }) => type === "TLSReady") ?? {};
        await sandbox.time.until("both are trusted", 5 * MINUTE, () => {
          const [first] =
            sandbox.journal?.history.filter((e) => e.type === "RotateAuthority") ?? [];
          return first !== undefined && reported().reason === "ReplacingAuthority";
        });
        assert.match(reported().message ?? "", /the new one starts signing at 20/);
        sandbox.edit({ replicas: 5 });
        await sandbox.time.until("it grows meanwhile", 5 * MINUTE, () => sandbox.isSettled(5));
        assert.match(reported().message ?? "", /the new one starts signing at 20/);
        await sandbox.time.run(3 * MINUTE);
        assert.match(reported().message ?? "", /the old one stays trusted until 20/);
        await sandbox.time.until("it is over", 10 * MINUTE, () => reported().reason === "Issued");
        const authority = textOf(sandbox, "kv-ca", "tls.crt");
        const print = new X509Certificate(authority).fingerprint256
          .replaceAll(":", "")
          .toLowerCase();
        for (const pod of ["kv-0", "kv-4"]) {
          const { client } = sandbox.world.tls.report(pod, sandbox.time.now());
          assert.deepEqual(client?.authorities, [print], `${pod} trusts only the new one`);
        }
      },
      OVERLAP,
    );
  });

  it("is rotated after its Secret was lost, and its certificates are valid until every member trusts the new one", async () => {
    await settled(
      85,
      async (sandbox) => {
        sandbox.api.store.delete(SECRET, { namespace: NAMESPACE, name: "kv-ca" });
        const client = new LateClient(sandbox, 2 * MINUTE);
        const { pods, refused, before } = await untilReplaced(sandbox, client);
        assert.deepEqual([...refused], []);
        const bundle = textOf(sandbox, "kv-server-tls", "ca.crt");
        assert.equal(bundle, textOf(sandbox, "kv-ca", "tls.crt"));
        assertPeerCaReplaced(sandbox);
        assert.notEqual(bundle, before);
        assert.deepEqual(podUids(sandbox), pods);
      },
      OVERLAP,
    );
  });

  it("is rotated when only its key was lost", async () => {
    await settled(
      87,
      async (sandbox) => {
        const ref = { namespace: NAMESPACE, name: "kv-ca" };
        sandbox.api.store.mergePatch(SECRET, ref, { data: { "tls.key": null } }, "person");
        const { refused } = await untilReplaced(sandbox, new LateClient(sandbox, 2 * MINUTE));
        assert.deepEqual([...refused], []);
        assert.notEqual(textOf(sandbox, "kv-ca", "tls.key"), "");
      },
      OVERLAP,
    );
  });
});
