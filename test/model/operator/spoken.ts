/** Whether a member uses TLS, plaintext or both, read from its command line. */
import type { Pod } from "../../../operator/cluster/model/kube-types.ts";

type Scheme = "http" | "https";

export interface Spoken {
  /** Scheme of the peer URL that a new member advertises. */
  readonly advertises: Scheme;
  /** That URL, as its command line has it. */
  readonly advertisedUrl: string;
  /** Schemes that its listeners accept. */
  readonly clients: ReadonlySet<Scheme>;
  readonly peers: ReadonlySet<Scheme>;
  /** Without certificates a member cannot connect to peers that use TLS. */
  readonly hasCertificates: boolean;
  /** Whether it asks clients for certificates, and logs them in by the name in them. */
  readonly checksClients: boolean;
}

export function spokenBy(pod: Pod): Spoken {
  const { spec } = pod as { spec?: { containers?: readonly { args?: readonly string[] }[] } };
  const args = spec?.containers?.[0]?.args ?? [];
  const valueOf = (flag: string): string =>
    args.find((arg) => arg.startsWith(`--${flag}=`))?.slice(flag.length + 3) ?? "";
  const schemeOf = (flag: string): Scheme =>
    valueOf(flag).startsWith("https:") ? "https" : "http";
  const listens = (side: "client" | "peer"): ReadonlySet<Scheme> => {
    const scheme = schemeOf(`listen-${side}-urls`);
    const isOpen = scheme === "http" || valueOf(`${side}-allow-plaintext`) === "true";
    return new Set<Scheme>([scheme, ...(isOpen ? (["http"] as const) : [])]);
  };
  return {
    advertises: schemeOf("initial-advertise-peer-urls"),
    advertisedUrl: valueOf("initial-advertise-peer-urls").replace("$(POD_NAME)", pod.metadata.name),
    clients: listens("client"),
    peers: listens("peer"),
    hasCertificates: valueOf("peer-cert-file") !== "",
    checksClients: valueOf("client-cert-auth") === "true",
  };
}

/** The peer URL of a new member. */
export function urlOf({ advertises }: Spoken, cluster: string, { metadata }: Pod): string {
  const { name, namespace = "" } = metadata;
  return `${advertises}://${name}.${cluster}-peers.${namespace}.svc.cluster.local:2380`;
}

export function schemeOfUrl(url: string): Scheme {
  return url.startsWith("https:") ? "https" : "http";
}

export function isAt(url: string, pod: string): boolean {
  return url.replace(/^https?:\/\//, "").startsWith(`${pod}.`);
}
