// @slow
/** Certificates that a user or cert-manager supplies. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "node:test";
import { CERTIFICATE, POD, SECRET } from "../../../../../operator/kube/resources.ts";
import { CertificateAuthority } from "../../../../../src/x509/authority.ts";
import { customKind } from "../../../../model/operator/fake-api/kinds.ts";
import { Company, NAMES, YEAR, textOf } from "../../../../model/operator/company.ts";
import { Sandbox } from "../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../model/operator/settled.ts";
import { NAMESPACE } from "../../../../model/operator/world.ts";

function shows(sandbox: Sandbox, side: "client" | "peer", certificate: string): boolean {
  const print = new X509Certificate(certificate).fingerprint256.replaceAll(":", "").toLowerCase();
  return ["kv-0", "kv-1", "kv-2"].every(
    (pod) => sandbox.world.tls.report(pod, sandbox.time.now())[side]?.certificate === print,
  );
}

const LOOK_MS = 1_000;

/** Runs until the condition holds, and for two more minutes. Meanwhile no member rejects another one, and no pod restarts. */
async function awaitWithoutRejection(
  sandbox: Sandbox,
  what: string,
  holds: () => boolean,
): Promise<void> {
  const pods = sandbox.api.store.all(POD).map(({ metadata }) => metadata.uid);
  const refused = new Set<string>();
  let lookedAt = 0;
  const look = (): void => {
    if (sandbox.time.now() < lookedAt + LOOK_MS) return;
    lookedAt = sandbox.time.now();
    const [ca, cert] = ["ca.crt", "tls.crt"].map((key) => textOf(sandbox, "kv-client-tls", key));
    const own = { ca: ca ?? "", cert: cert ?? "", key: "", serverNames: [] };
    const client = ["kv-0", "kv-1"].flatMap((pod) => sandbox.world.tls.refusal(pod, own) ?? []);
    for (const each of [...sandbox.world.tls.strangers(), ...client]) refused.add(each);
  };
  await sandbox.time.until(what, 5 * MINUTE, () => {
    look();
    return holds();
  });
  const end = sandbox.time.now() + 2 * MINUTE;
  await sandbox.time.until("two minutes are over", 3 * MINUTE, () => {
    look();
    return sandbox.time.now() >= end;
  });
  assert.deepEqual([...refused], []);
  assert.deepEqual(
    sandbox.api.store.all(POD).map(({ metadata }) => metadata.uid),
    pods,
  );
  assert.equal(sandbox.isSettled(3), true);
}

const MINE = { secretRef: { name: "mine" } };

function tls(client: object, peer: object): object {
  return {
    unsafe: { plaintext: false },
    tls: { client: { issuer: client }, peer: { issuer: peer }, authorityOverlap: "30s" },
  };
}

/** Runs the operator with a new cluster that has this spec. */
async function withNewCluster(
  seed: number,
  spec: object,
  act: (sandbox: Sandbox) => Promise<void>,
): Promise<void> {
  const sandbox = new Sandbox(seed);
  const stop = new AbortController();
  sandbox.create(spec);
  const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
  try {
    await act(sandbox);
  } finally {
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  }
}

describe("a cluster with certificates from a user's Secret", () => {
  it("waits for all three keys of the Secret, and then serves the operator and clients", async () => {
    await withNewCluster(91, tls(MINE, MINE), async (sandbox) => {
      const company = new Company();
      const { "ca.crt": _ca, ...without } = company.sign();
      company.put(sandbox, "mine", without);
      await sandbox.time.run(MINUTE);
      const reported = sandbox.cluster.status?.conditions?.find(({ type }) => type === "TLSReady");
      assert.equal(
        reported?.message,
        "the Secret mine does not have tls.crt, tls.key and ca.crt yet",
      );
      company.put(sandbox, "mine");
      await sandbox.time.until("it settles", 5 * MINUTE, () => sandbox.isSettled(3));
      for (const user of ["kv-client-tls", "kv-operator-tls"])
        assert.ok(textOf(sandbox, user, "ca.crt").includes(company.certificate), user);
    });
  });

  it("reports that cert-manager is missing, and creates a Certificate when it is installed", async () => {
    const certManager = { certManager: { issuerRef: { name: "ca" } } };
    await withNewCluster(92, tls(certManager, { operatorCA: {} }), async (sandbox) => {
      await sandbox.time.run(MINUTE);
      const reported = sandbox.cluster.status?.conditions?.find(({ type }) => type === "TLSReady");
      assert.match(
        reported?.message ?? "",
        /cert-manager, which should create it, is not installed$/,
      );
      sandbox.api.store.register(customKind(CERTIFICATE));
      const ref = { namespace: NAMESPACE, name: "kv-server-issued" };
      await sandbox.time.until(
        "a Certificate is there",
        MINUTE,
        () => sandbox.api.store.get(CERTIFICATE, ref) !== null,
      );
      new Company().put(sandbox, "kv-server-issued");
      await sandbox.time.until("it settles", 5 * MINUTE, () => sandbox.isSettled(3));
      sandbox.edit(tls({ operatorCA: {}, certManager: null }, { operatorCA: {} }));
      await sandbox.time.until(
        "the Certificate goes",
        MINUTE,
        () => sandbox.api.store.get(CERTIFICATE, ref) === null,
      );
    });
  });

  it("changes from the operator's CA to another one and back, and no member rejects another one", async () => {
    await settled(
      93,
      async (sandbox) => {
        const [one, other] = [new Company(), new Company()];
        one.put(sandbox, "mine");
        sandbox.edit(tls(MINE, MINE));
        const mine = (): string => textOf(sandbox, "mine", "tls.crt");
        const all = (): boolean =>
          shows(sandbox, "client", mine()) && shows(sandbox, "peer", mine());
        await awaitWithoutRejection(sandbox, "members show the supplied certificate", all);
        other.put(sandbox, "mine");
        await awaitWithoutRejection(sandbox, "members show the certificate of the new CA", all);
        const bundle = textOf(sandbox, "kv-peer-tls", "ca.crt");
        assert.equal(bundle.includes(one.certificate), false, "the first CA is no longer trusted");
        const own = { operatorCA: {}, secretRef: null };
        sandbox.edit(tls(own, own));
        const authorities = { server: "kv-ca", client: "kv-ca", peer: "kv-peer-authority" };
        await awaitWithoutRejection(sandbox, "only the operator's CAs are trusted", () =>
          Object.entries(authorities).every(
            ([name, ca]) =>
              textOf(sandbox, `kv-${name}-tls`, "ca.crt") === textOf(sandbox, ca, "tls.crt"),
          ),
        );
      },
      { unsafe: { plaintext: false } },
    );
  });

  it("changes the CA only when a member that was cut off also trusts the new one", async () => {
    await settled(
      97,
      async (sandbox) => {
        new Company().put(sandbox, "mine");
        sandbox.edit(tls(MINE, MINE));
        const mine = (): string => textOf(sandbox, "mine", "tls.crt");
        const all = (): boolean =>
          shows(sandbox, "client", mine()) && shows(sandbox, "peer", mine());
        await awaitWithoutRejection(sandbox, "members show the supplied certificate", all);
        const before = mine();
        sandbox.world.cut.add("kv-1");
        new Company().put(sandbox, "mine");
        await sandbox.time.run(MINUTE);
        assert.equal(textOf(sandbox, "kv-peer-tls", "tls.crt"), before);
        sandbox.world.cut.clear();
        await awaitWithoutRejection(sandbox, "members show the certificate of the new CA", all);
      },
      { unsafe: { plaintext: false } },
    );
  });

  it("continues with its certificates when the Secret is deleted", async () => {
    await settled(
      94,
      async (sandbox) => {
        new Company().put(sandbox, "mine");
        sandbox.edit(tls(MINE, MINE));
        const { "tls.crt": mine } = { "tls.crt": textOf(sandbox, "mine", "tls.crt") };
        await awaitWithoutRejection(sandbox, "shown", () => shows(sandbox, "peer", mine));
        sandbox.api.store.delete(SECRET, { namespace: NAMESPACE, name: "mine" });
        await awaitWithoutRejection(sandbox, "still shown", () => shows(sandbox, "peer", mine));
      },
      { unsafe: { plaintext: false } },
    );
  });

  it("does not use a certificate that members would reject, and says why", async () => {
    await settled(
      95,
      async (sandbox) => {
        const company = new Company();
        company.put(sandbox, "mine");
        sandbox.edit(tls(MINE, MINE));
        const mine = textOf(sandbox, "mine", "tls.crt");
        await awaitWithoutRejection(sandbox, "shown", () => shows(sandbox, "peer", mine));
        const reported = (): string =>
          sandbox.cluster.status?.conditions?.find(({ type }) => type === "TLSReady")?.message ??
          "";
        const good = company.sign();
        const past = { notBefore: YEAR.notBefore, notAfter: new Date(Date.UTC(2025, 6, 1)) };
        const [peers = ""] = NAMES;
        const wrong: readonly (readonly [Record<string, string>, RegExp])[] = [
          [{ ...good, "tls.key": company.sign()["tls.key"] ?? "" }, /does not match its tls\.key/],
          [{ ...good, "tls.key": "none" }, /has a tls\.key that cannot be read/],
          [{ ...good, "tls.crt": "none" }, /tls\.crt of the Secret mine is not a certificate/],
          [{ ...good, "ca.crt": new Company().certificate }, /not signed by a CA in its/],
          [company.sign(NAMES, past), /expired at Jul {2}1 /],
          [company.sign(["kv.example.com"]), /is not valid for kv-0\.kv-peers\.data\.svc\.cluster/],
          [company.sign([peers]), /is not valid for kv-client\.data\.svc/],
        ];
        for (const [texts, says] of wrong) {
          company.put(sandbox, "mine", texts);
          await sandbox.time.until(String(says), MINUTE, () => says.test(reported()));
          assert.match(reported(), /; members continue with their current certificates$/);
          await sandbox.time.run(MINUTE);
          assert.ok(shows(sandbox, "client", mine), String(says));
          // The last certificate is valid between members.
          if (texts !== wrong.at(-1)?.[0]) assert.ok(shows(sandbox, "peer", mine), String(says));
        }
        company.put(sandbox, "mine", good);
        await awaitWithoutRejection(sandbox, "members show the valid certificate", () =>
          shows(sandbox, "client", good["tls.crt"] ?? ""),
        );
      },
      { unsafe: { plaintext: false } },
    );
  });

  it("uses a certificate that an intermediate CA has signed", async () => {
    await withNewCluster(96, tls(MINE, MINE), async (sandbox) => {
      const root = CertificateAuthority.create("root", YEAR);
      const link = root.issue({ commonName: "between", names: [], uses: ["authority"], ...YEAR });
      const between = new CertificateAuthority(link.certificate, link.key);
      const order = { commonName: null, names: NAMES, uses: ["server", "client"] } as const;
      const { certificate, key } = between.issue({ ...order, ...YEAR });
      const chain = `${certificate}${between.certificate}`;
      const texts = { "tls.crt": chain, "tls.key": key, "ca.crt": root.certificate };
      new Company().put(sandbox, "mine", texts);
      await sandbox.time.until(
        "taken over",
        MINUTE,
        () => textOf(sandbox, "kv-server-tls", "tls.crt") === chain,
      );
    });
  });
});
