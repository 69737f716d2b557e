/** Puts a modeled cluster into the state in which an earlier operator leaves it. */
import { fingerprint } from "../../../operator/cluster/model/pem.ts";
import { journalText } from "../../../operator/cluster/model/stored-journal.ts";
import { TRUST_ANNOTATION } from "../../../operator/cluster/model/trust.ts";
import { CONFIG_MAP, SECRET } from "../../../operator/kube/resources.ts";
import { CertificateAuthority } from "../../../src/x509/authority.ts";
import { Company, textOf } from "./company.ts";
import type { Sandbox } from "./sandbox.ts";
import { NAMESPACE } from "./world.ts";

const YEAR_MS = 365 * 86_400_000;
const PEER_NAMES = ["kv-client", "kv-peers", "*.kv-peers"].flatMap((host) => [
  `${host}.data.svc`,
  `${host}.data.svc.cluster.local`,
]);

/**
 * The cluster's CA is in the peers' bundle, and has signed their certificate unless the spec supplies one. All members have
 * loaded that.
 */
export function shareOneCa(sandbox: Sandbox): void {
  const { api, world, time, cluster } = sandbox;
  const [ca, key] = [textOf(sandbox, "kv-ca", "tls.crt"), textOf(sandbox, "kv-ca", "tls.key")];
  const { secretRef, certManager } = cluster.spec.tls?.peer?.issuer ?? {};
  const texts = { "ca.crt": ca + textOf(sandbox, "kv-peer-tls", "ca.crt") };
  if ((secretRef ?? certManager) === undefined) {
    const order = { commonName: null, names: PEER_NAMES, uses: ["server", "client"] } as const;
    const pair = new CertificateAuthority(ca, key).issue({
      ...order,
      notBefore: new Date(time.wall()),
      notAfter: new Date(time.wall() + YEAR_MS),
    });
    Object.assign(texts, { "ca.crt": ca, "tls.crt": pair.certificate, "tls.key": pair.key });
  }
  new Company().put(sandbox, "kv-peer-tls", texts);
  const peerCa = { namespace: NAMESPACE, name: "kv-peer-authority" };
  if (api.store.get(SECRET, peerCa) !== null) api.store.delete(SECRET, peerCa);
  for (const name of world.processes.keys()) {
    const pod = world.podOf(name);
    if (pod !== null) world.tls.mount(pod, time.now());
  }
}

/** The CA of the members' certificate vouches for clients, although the spec does not list it. 0.4.0 records no sources. */
export function trustIssuerByOmission(sandbox: Sandbox, release: "0.4.0" | "0.5.0"): void {
  const ofIssuer = textOf(sandbox, "kv-client-tls", "ca.crt");
  const bundle = textOf(sandbox, "kv-ca", "tls.crt") + ofIssuer;
  const record = JSON.stringify({ [fingerprint(ofIssuer) ?? ""]: { source: "(issuer)" } });
  const patch = {
    metadata: { annotations: { [TRUST_ANNOTATION]: release === "0.5.0" ? record : null } },
    data: { "ca.crt": btoa(bundle) },
  };
  sandbox.api.store.mergePatch(
    SECRET,
    { namespace: NAMESPACE, name: "kv-server-tls" },
    patch,
    "person",
  );
}

/** Someone has turned authentication off, and the journal does not say that the operator keeps it on. */
export function disableAuthBeforeUpgrade({ api, world, journal }: Sandbox): void {
  if (journal === null) throw new Error("there is no journal");
  const data = { journal: journalText({ ...journal, authentication: undefined }) };
  api.store.mergePatch(
    CONFIG_MAP,
    { namespace: NAMESPACE, name: "kv-journal" },
    { data },
    "person",
  );
  world.rootPassword = null;
}
