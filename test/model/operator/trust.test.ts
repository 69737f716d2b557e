/**
 * Who is a peer, who is a client, and whom clients believe: after an upgrade of the operator, and while a supplied CA changes.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SKIP_ANNOTATION, TRUST_ANNOTATION } from "../../../operator/cluster/model/trust.ts";
import { layoutOf } from "../../../operator/cluster/objects/stateful-set.ts";
import { KubeError } from "../../../operator/kube/api.ts";
import { POD, QUORATE_CLUSTER, SECRET } from "../../../operator/kube/resources.ts";
import { CertificateAuthority } from "../../../src/x509/authority.ts";
import { Company, NAMES, YEAR, textOf } from "./company.ts";
import { shareOneCa, trustIssuerByOmission } from "./earlier-trust.ts";
import { at } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, conditionOf, settled, started } from "./settled.ts";
import { backUp, restoreBackup } from "./users.ts";

const HOUR = 60 * MINUTE;
const TLS = { unsafe: { plaintext: false } };
const MINE = { issuer: { secretRef: { name: "mine" } } };
const TRUSTS_ISSUER = { trustedCAs: [{ issuer: {} }] };

const bundleIn = (sandbox: Sandbox, secret: string): string =>
  textOf(sandbox, `kv-${secret}-tls`, "ca.crt");
const podUids = ({ api }: Sandbox): unknown[] =>
  api.store.all(POD).map(({ metadata }) => metadata.uid);

function isApplicationAPeer(sandbox: Sandbox): boolean {
  const certificate = textOf(sandbox, "kv-client-tls", "tls.crt");
  return [...sandbox.world.processes.keys()].some((pod) =>
    sandbox.world.tls.acceptsAsPeer(pod, certificate),
  );
}

/** Waits until only members are peers, and fails if a member rejects another one meanwhile. */
async function untilSeparated(sandbox: Sandbox, replicas = 3): Promise<void> {
  await sandbox.time.until("only members are peers", 20 * MINUTE, () => {
    assert.deepEqual(sandbox.world.tls.strangers(), []);
    return (
      !isApplicationAPeer(sandbox) &&
      sandbox.isSettled(replicas) &&
      sandbox.condition("AccessAtRisk") === "False"
    );
  });
}

/** Runs `act` on one member whose certificate for clients is from the returned company. */
async function withCompany(
  client: object,
  act: (sandbox: Sandbox, company: Company) => Promise<void>,
  validFor: number | null = null,
): Promise<void> {
  const test = async (sandbox: Sandbox): Promise<void> => {
    const company = new Company();
    const notAfter = validFor === null ? YEAR.notAfter : new Date(sandbox.time.wall() + validFor);
    company.put(sandbox, "mine", company.sign(NAMES, { ...YEAR, notAfter }));
    await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(1));
    await act(sandbox, company);
  };
  await started(1, test, { ...TLS, replicas: 1, tls: { client: { ...MINE, ...client } } });
}

/** Lets the time pass at once, and then gives the operator and the kubelet a minute. */
async function later({ time }: Sandbox, ms: number): Promise<void> {
  time.skip(ms);
  await time.run(MINUTE);
}

describe("a cluster whose members share one CA with the applications", () => {
  it("gets a CA for peers without a restart, and its applications keep their Secret", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      const before = () => [podUids(sandbox), sandbox.api.store.get(SECRET, at("kv-client-tls"))];
      const expected = before();
      shareOneCa(sandbox);
      assert.ok(isApplicationAPeer(sandbox));
      await untilSeparated(sandbox);
      assert.deepEqual(before(), expected);
      assert.ok(sandbox.events.some(({ reason }) => reason === "ClientsArePeers"));
    };
    await settled(1, test, TLS);
  });

  it("gets there while a machine is off, whose member comes back", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      shareOneCa(sandbox);
      sandbox.world.loseMachine("kv-1");
      await sandbox.time.until("it is done", 10 * MINUTE, () => !isApplicationAPeer(sandbox));
      sandbox.world.off.clear();
      await untilSeparated(sandbox);
    };
    await settled(2, test, TLS);
  });

  it("gets there while it hibernates", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      sandbox.edit({ replicas: 0 });
      await sandbox.time.until("it sleeps", 10 * MINUTE, () => podUids(sandbox).length === 0);
      shareOneCa(sandbox);
      await sandbox.time.run(MINUTE);
      assert.equal(bundleIn(sandbox, "peer"), textOf(sandbox, "kv-peer-authority", "tls.crt"));
      sandbox.edit({ replicas: 3 });
      await untilSeparated(sandbox);
    };
    await settled(3, test, TLS);
  });

  it("gets there during a restore", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      backUp(sandbox);
      shareOneCa(sandbox);
      await restoreBackup(sandbox);
      await untilSeparated(sandbox);
    };
    await settled(4, test, TLS);
  });

  it("keeps its peers if their Secret is deleted halfway", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      shareOneCa(sandbox);
      await sandbox.time.until(
        "there is a CA",
        MINUTE,
        () => textOf(sandbox, "kv-peer-authority", "tls.crt") !== "",
      );
      sandbox.api.store.delete(SECRET, at("kv-peer-tls"));
      await untilSeparated(sandbox);
    };
    await settled(5, test, TLS);
  });

  it("says so, and still renews and rolls out, while a quota allows no further Secret", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      const error = new KubeError("forbidden", "exceeded quota");
      sandbox.api.faults.plan({
        on: { verb: "create", resource: "secrets" },
        times: Infinity,
        error,
      });
      shareOneCa(sandbox);
      const [certificate, pods] = [textOf(sandbox, "kv-peer-tls", "tls.crt"), podUids(sandbox)];
      sandbox.edit({ server: { heartbeatInterval: "150ms" } });
      await later(sandbox, 300 * 24 * HOUR);
      await sandbox.time.run(3 * MINUTE);
      assert.notDeepEqual(podUids(sandbox), pods);
      assert.notEqual(textOf(sandbox, "kv-peer-tls", "tls.crt"), certificate);
      assert.match(conditionOf(sandbox, "Stalled"), /exceeded quota/);
      assert.match(conditionOf(sandbox, "AccessAtRisk"), /^ClientsArePeers/);
      sandbox.api.faults.clear();
      await untilSeparated(sandbox, 1);
    };
    await settled(6, test, { ...TLS, replicas: 1 });
  });
});

describe("a supplied CA for the client port", () => {
  it("vouches for clients only while trustedCAs lists it, and never for peers", async () => {
    await withCompany({}, async (sandbox, { certificate: supplied }) => {
      const own = textOf(sandbox, "kv-ca", "tls.crt");
      const bundles = () =>
        ["server", "client", "operator", "peer"].map((each) => bundleIn(sandbox, each));
      const others = [supplied, supplied, textOf(sandbox, "kv-peer-authority", "tls.crt")];
      assert.deepEqual(bundles(), [own, ...others]);
      sandbox.edit({ tls: { client: TRUSTS_ISSUER } });
      await sandbox.time.run(10_000);
      assert.deepEqual(bundles(), [own + supplied, ...others]);
      sandbox.edit({ tls: { client: { trustedCAs: null } } } as never);
      await sandbox.time.run(10_000);
      assert.deepEqual(bundles(), [own, ...others]);
    });
  });

  for (const release of ["0.4.0", "0.5.0"] as const)
    for (const isSecretMissing of [false, true])
      it(`stops vouching after an upgrade from ${release}${isSecretMissing ? " although its Secret is missing" : ""}, and nothing else changes`, async () => {
        await withCompany({}, async (sandbox) => {
          const others = () => [
            podUids(sandbox),
            textOf(sandbox, "kv-server-tls", "tls.crt"),
            ...["client", "operator", "peer"].map(
              (each) => sandbox.api.store.get(SECRET, at(`kv-${each}-tls`))?.["data" as never],
            ),
          ];
          const expected = others();
          trustIssuerByOmission(sandbox, release);
          if (isSecretMissing) sandbox.api.store.delete(SECRET, at("mine"));
          await sandbox.time.run(MINUTE);
          assert.equal(bundleIn(sandbox, "server"), textOf(sandbox, "kv-ca", "tls.crt"));
          assert.deepEqual(others(), expected);
        });
      });

  it("in trustedCAs is only the intermediate CA if the Secret is that of one", async () => {
    await withCompany({}, async (sandbox, company) => {
      const intermediate = company.intermediate();
      company.put(sandbox, "apps", intermediate);
      sandbox.edit({ tls: { client: { trustedCAs: [{ secretRef: { name: "apps" } }] } } });
      await sandbox.time.run(MINUTE);
      const own = textOf(sandbox, "kv-ca", "tls.crt");
      assert.equal(bundleIn(sandbox, "server"), own + intermediate["tls.crt"]);
      assert.equal(sandbox.condition("AccessAtRisk"), "False");
    });
  });

  it("gives clients two waits when it changes", async () => {
    await withCompany(TRUSTS_ISSUER, async (sandbox, { certificate: old }) => {
      const shown = (): string => textOf(sandbox, "kv-server-tls", "tls.crt");
      const [first, next] = [shown(), new Company()];
      next.put(sandbox, "mine");
      await later(sandbox, 0);
      await later(sandbox, 23 * HOUR);
      assert.equal(bundleIn(sandbox, "client"), next.certificate + old);
      assert.equal(shown(), first);
      assert.match(
        conditionOf(sandbox, "TLSReady"),
        /^ReplacingAuthority: clients must load the new CA/,
      );
      await later(sandbox, HOUR);
      assert.equal(shown(), textOf(sandbox, "mine", "tls.crt"));
      await later(sandbox, 23 * HOUR);
      assert.ok(bundleIn(sandbox, "server").includes(old));
      assert.match(conditionOf(sandbox, "TLSReady"), /old CA, which stays trusted until/);
      await later(sandbox, HOUR);
      assert.ok(!bundleIn(sandbox, "server").includes(old));
      assert.equal(bundleIn(sandbox, "client"), next.certificate);
      assert.match(conditionOf(sandbox, "TLSReady"), /^Issued/);
    });
  });

  it("needs no wait for a certificate of the same CA", async () => {
    await withCompany({}, async (sandbox, company) => {
      company.put(sandbox, "mine");
      await sandbox.time.run(10_000);
      assert.equal(textOf(sandbox, "kv-server-tls", "tls.crt"), textOf(sandbox, "mine", "tls.crt"));
    });
  });

  it("ends the first wait halfway to the expiry of the certificate in use", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      const isSwitched = () =>
        textOf(sandbox, "kv-server-tls", "tls.crt") === textOf(sandbox, "mine", "tls.crt");
      new Company().put(sandbox, "mine");
      await later(sandbox, 0);
      await later(sandbox, 50 * MINUTE);
      assert.ok(!isSwitched());
      await later(sandbox, 10 * MINUTE);
      assert.ok(isSwitched());
    };
    await withCompany({}, test, 2 * HOUR);
  });

  it("needs no first wait if the spec asks for names that the certificate in use lacks", async () => {
    await withCompany({}, async (sandbox, company) => {
      sandbox.edit({ tls: { client: { names: "ExtraNames", extraNames: ["kv.example.com"] } } });
      company.put(sandbox, "mine", company.sign(["kv.example.com"]));
      await sandbox.time.run(MINUTE);
      sandbox.edit({ tls: null } as never);
      await sandbox.time.run(MINUTE);
      assert.ok(sandbox.isSettled(1), conditionOf(sandbox, "Ready"));
    });
  });

  for (const isUpgraded of [false, true])
    it(`keeps all its CAs while its Secret is missing${isUpgraded ? " during an upgrade" : ""}`, async () => {
      await withCompany(TRUSTS_ISSUER, async (sandbox, company) => {
        const ofApplications = new Company().certificate;
        company.put(sandbox, "mine", { "ca.crt": company.certificate + ofApplications });
        await later(sandbox, 0);
        sandbox.api.store.delete(SECRET, at("mine"));
        const metadata = { annotations: { [TRUST_ANNOTATION]: null } };
        if (isUpgraded)
          sandbox.api.store.mergePatch(SECRET, at("kv-server-tls"), { metadata }, "person");
        await later(sandbox, 0);
        await later(sandbox, 48 * HOUR);
        assert.ok(bundleIn(sandbox, "server").includes(ofApplications));
      });
    });

  it("leaves the bundle of a Secret that a restore has written", async () => {
    await withCompany(TRUSTS_ISSUER, async (sandbox) => {
      const { store } = sandbox.api;
      const secret = store.get(SECRET, at("kv-server-tls")) ?? assert.fail("there is a Secret");
      const { name, namespace, labels, annotations } = secret.metadata;
      store.delete(SECRET, at(name));
      store.create(
        SECRET,
        { ...secret, metadata: { name, namespace, labels, annotations } },
        "velero",
      );
      sandbox.edit({ tls: { client: { trustedCAs: [] } } });
      await sandbox.time.run(2 * MINUTE);
      assert.ok(sandbox.isSettled(1), conditionOf(sandbox, "Stalled"));
    });
  });

  it("ends one wait for each new value of the annotation", async () => {
    await withCompany(TRUSTS_ISSUER, async (sandbox, { certificate: old }) => {
      const skip = async (value: string): Promise<void> => {
        const metadata = { annotations: { [SKIP_ANNOTATION]: value } };
        sandbox.api.store.mergePatch(QUORATE_CLUSTER, at("kv"), { metadata }, "person");
        await sandbox.time.run(MINUTE);
      };
      const state = () => [
        textOf(sandbox, "kv-server-tls", "tls.crt") === textOf(sandbox, "mine", "tls.crt"),
        bundleIn(sandbox, "server").includes(old),
      ];
      await skip("from an earlier change");
      new Company().put(sandbox, "mine");
      await sandbox.time.run(MINUTE);
      assert.deepEqual(state(), [false, true]);
      await skip("1");
      assert.deepEqual(state(), [true, true]);
      await skip("2");
      assert.deepEqual(state(), [true, false]);
    });
  });

  it("in trustedCAs stays while its Secret is missing, and for an overlap after it was replaced", async () => {
    await withCompany({}, async (sandbox) => {
      const [first, second] = [new Company(), new Company()];
      const trusted = () =>
        [first, second].map(({ certificate }) => bundleIn(sandbox, "server").includes(certificate));
      first.put(sandbox, "apps");
      sandbox.edit({ tls: { client: { trustedCAs: [{ secretRef: { name: "apps" } }] } } });
      await later(sandbox, 0);
      sandbox.api.store.delete(SECRET, at("apps"));
      await later(sandbox, 0);
      await later(sandbox, 48 * HOUR);
      assert.deepEqual(trusted(), [true, false]);
      second.put(sandbox, "apps");
      await later(sandbox, 0);
      assert.deepEqual(trusted(), [true, true]);
      assert.ok(!bundleIn(sandbox, "client").includes(second.certificate));
      await later(sandbox, 24 * HOUR);
      assert.deepEqual(trusted(), [false, true]);
    });
  });
});

it("a supplied CA for peers changes without a wait for clients", async () => {
  const test = async (sandbox: Sandbox): Promise<void> => {
    for (const company of [new Company(), new Company()]) {
      company.put(sandbox, "mine");
      await sandbox.time.until("it is the only CA", 5 * MINUTE, () => {
        assert.deepEqual(sandbox.world.tls.strangers(), []);
        return bundleIn(sandbox, "peer") === company.certificate && sandbox.isSettled(3);
      });
    }
  };
  await started(1, test, { ...TLS, tls: { peer: MINE } });
});

it("the status warns if the peers' CA is the root of the clients' CA", async () => {
  const test = async (sandbox: Sandbox): Promise<void> => {
    const root = CertificateAuthority.create("root", YEAR);
    const order = { commonName: "clients", names: NAMES, ...YEAR };
    const { certificate, key } = root.issue({ ...order, uses: ["server", "client"] });
    new Company().put(sandbox, "mine", {
      "tls.crt": certificate,
      "tls.key": key,
      "ca.crt": root.certificate,
    });
    new Company().put(sandbox, "apps", {
      "ca.crt": root.issue({ ...order, uses: ["authority"] }).certificate,
    });
    await sandbox.time.run(MINUTE);
    assert.match(conditionOf(sandbox, "AccessAtRisk"), /^SharedAuthority/);
  };
  const tls = { peer: MINE, client: { trustedCAs: [{ secretRef: { name: "apps" } }] } };
  await started(1, test, { ...TLS, replicas: 1, tls });
});

describe("a cluster with the layout v2 that gets another version", () => {
  for (const [issuer, peer, layout] of [
    ["a supplied CA", MINE, "v3"],
    ["the operator's CA", {}, "v2"],
  ] as const)
    it(`has ${layout} after one restart of each member, with ${issuer} for peers`, async () => {
      const test = async (sandbox: Sandbox): Promise<void> => {
        new Company().put(sandbox, "mine");
        await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(3));
        const pods = new Set(podUids(sandbox));
        sandbox.edit({ layoutRevision: null } as never);
        await sandbox.time.run(2 * MINUTE);
        assert.deepEqual(new Set(podUids(sandbox)), pods);
        sandbox.edit({ version: sandbox.journal?.pinned.version.replace(/\d+$/, "9") ?? "" });
        await sandbox.time.until("it is upgraded", 20 * MINUTE, () => {
          for (const uid of podUids(sandbox)) pods.add(uid);
          return pods.size > 3 && sandbox.isSettled(3);
        });
        assert.deepEqual(
          [sandbox.api.store.all(POD).map(layoutOf), pods.size],
          [[layout, layout, layout], 6],
        );
      };
      await started(1, test, { ...TLS, layoutRevision: "v2", tls: { peer } });
    });
});
