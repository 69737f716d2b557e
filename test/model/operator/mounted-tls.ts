/** The certificates that members have mounted. Each volume follows its Secret with a delay of its own. */
import { X509Certificate } from "node:crypto";
import type { BootReport, TlsInUse } from "../../../src/api/boot.ts";
import type { AdminAccess } from "../../../operator/members/port.ts";
import { SECRET } from "../../../operator/kube/resources.ts";
import type { Pod, Secret } from "../../../operator/cluster/model/kube-types.ts";
import { spokenBy } from "./spoken.ts";
import type { FakeApi } from "./fake-api/fake-api.ts";

interface Mounted {
  readonly at: number;
  readonly client: Files | null;
  readonly peer: Files | null;
}

interface Files {
  readonly certificate: X509Certificate;
  readonly authorities: readonly X509Certificate[];
}

/** The report of a member without certificates. */
export const NO_TLS: BootReport["tls"] = { client: null, peer: null };

/** Delay until the first member's volume shows a changed Secret. Each further member takes this much longer. */
const LATE_MS = 5_000;

export class MountedTls {
  readonly #api: FakeApi;
  readonly #namespace: string;
  readonly #cluster: string;
  readonly #mounted = new Map<string, Mounted>();
  /** Pods that ask clients for no certificate. */
  readonly #withoutClientCheck = new Set<string>();
  /** Parsed certificates by their PEM text. */
  readonly #parsed = new Map<string, X509Certificate>();
  /** Whether one certificate signed another, by both fingerprints. */
  readonly #signed = new Map<string, boolean>();

  constructor(api: FakeApi, namespace: string, cluster: string) {
    this.#api = api;
    this.#namespace = namespace;
    this.#cluster = cluster;
  }

  /** Mounts the Secrets for a starting pod. Returns false if one is missing, so that the pod cannot start. */
  mount(started: Pod, now: number): boolean {
    const { name: pod } = started.metadata;
    const [client, peer] = [this.#read("server"), this.#read("peer")];
    const record = `${this.#cluster}-user-certificates`;
    const lacksRecord =
      JSON.stringify(started.spec?.volumes).includes(record) &&
      this.#api.store.get(SECRET, { namespace: this.#namespace, name: record }) === null;
    if (client === null || peer === null || lacksRecord) return false;
    if (spokenBy(started).checksClients) this.#withoutClientCheck.delete(pod);
    else this.#withoutClientCheck.add(pod);
    this.#mounted.set(pod, { at: now, client, peer });
    return true;
  }

  /** The certificates that this pod uses at `now`, in milliseconds of virtual time. */
  report(pod: string, now: number): BootReport["tls"] {
    const ordinal = Number(pod.replace(/^.*-/, ""));
    const before = this.#mounted.get(pod);
    if (before === undefined || now - before.at >= LATE_MS * (ordinal + 1))
      this.#mounted.set(pod, {
        at: now,
        // A volume keeps its contents after the Secret was deleted.
        client: this.#read("server") ?? before?.client ?? null,
        peer: this.#read("peer") ?? before?.peer ?? null,
      });
    const files = this.#mounted.get(pod);
    const client =
      files?.client && this.#withoutClientCheck.has(pod)
        ? { ...files.client, authorities: [] }
        : files?.client;
    return { client: inUse(client), peer: inUse(files?.peer) };
  }

  /** The pod is gone or restarts. The next start mounts the current Secrets. */
  forget(pod: string): void {
    this.#mounted.delete(pod);
  }

  /** Whether the certificate that the pod shows to clients has expired at `wall`, in milliseconds since 1970. */
  hasExpired(pod: string, wall: number): boolean {
    return wall >= Date.parse(this.#mounted.get(pod)?.client?.certificate.validTo ?? "");
  }

  /** Why the TLS handshake between the pod and this client would fail; null if it would succeed. */
  refusal(
    pod: string,
    own: Pick<NonNullable<AdminAccess["tls"]>, "ca" | "cert"> & {
      readonly serverNames?: readonly string[];
    },
  ): string | null {
    const client = this.#mounted.get(pod)?.client;
    if (client == null) return null;
    const trusted = this.#authoritiesOf(own.ca);
    if (!this.#isSigned(client.certificate, trusted))
      return `${pod} shows an unknown authority's leaf`;
    const { serverNames = [] } = own;
    if (
      serverNames.length > 0 &&
      !serverNames.some(
        (name) =>
          client.certificate.checkHost(name) ?? client.certificate.subjectAltName?.includes(name),
      )
    )
      return `${pod} shows a certificate for none of ${serverNames.join(", ")}`;
    const shown = this.#parse(own.cert);
    return this.#withoutClientCheck.has(pod) || this.#isSigned(shown, client.authorities)
      ? null
      : `${pod} does not know who signed the client`;
  }

  /** Whether the pod's peer port accepts this certificate. */
  acceptsAsPeer(pod: string, certificate: string): boolean {
    return this.#isSigned(
      this.#parse(certificate),
      this.#mounted.get(pod)?.peer?.authorities ?? [],
    );
  }

  /** Pods whose certificate another pod rejects, or a client that has the newest Secret for clients. */
  strangers(counts: (pod: string) => boolean = () => true): string[] {
    const found: string[] = [];
    const all = [...this.#mounted].filter(([pod]) => counts(pod));
    const ofClients = this.#read("client");
    for (const [one, { client, peer }] of all) {
      if (ofClients !== null && client !== null && !this.#trusts(ofClients, client))
        found.push(`a client refuses ${one}`);
      for (const [other, shown] of all)
        if (!this.#trusts(peer, shown.peer)) found.push(`${one} refuses ${other} as a peer`);
    }
    return found;
  }

  #read(side: "server" | "peer" | "client"): Files | null {
    const ref = { namespace: this.#namespace, name: `${this.#cluster}-${side}-tls` };
    const { data } = (this.#api.store.get(SECRET, ref) ?? {}) as Partial<Secret>;
    const [certificate, bundle] = ["tls.crt", "ca.crt"].map((key) =>
      Buffer.from(data?.[key] ?? "", "base64").toString(),
    );
    if (certificate === undefined || certificate === "" || bundle === undefined) return null;
    return {
      certificate: this.#parse(certificate),
      authorities: this.#authoritiesOf(bundle),
    };
  }

  #authoritiesOf(bundle: string): X509Certificate[] {
    const blocks = bundle.split(/(?<=-----END CERTIFICATE-----\n)/).filter((text) => text !== "");
    return blocks.map((block) => this.#parse(block));
  }

  #parse(pem: string): X509Certificate {
    const parsed = this.#parsed.get(pem) ?? new X509Certificate(pem);
    this.#parsed.set(pem, parsed);
    return parsed;
  }

  #trusts(judge: Files | null, shown: Files | null): boolean {
    if (judge === null || shown === null) return judge === shown;
    return this.#isSigned(shown.certificate, judge.authorities);
  }

  #isSigned(leaf: X509Certificate, authorities: readonly X509Certificate[]): boolean {
    return authorities.some((authority) => this.#hasSigned(authority, leaf));
  }

  #hasSigned(authority: X509Certificate, certificate: X509Certificate): boolean {
    const key = `${authority.fingerprint256} ${certificate.fingerprint256}`;
    const has = this.#signed.get(key) ?? certificate.verify(authority.publicKey);
    this.#signed.set(key, has);
    return has;
  }
}

function inUse(files: Files | null | undefined): TlsInUse | null {
  if (files == null) return null;
  const print = ({ fingerprint256 }: X509Certificate): string =>
    fingerprint256.replaceAll(":", "").toLowerCase();
  return { certificate: print(files.certificate), authorities: files.authorities.map(print) };
}
