/** The operator's flags. Each may also be set by an environment variable `QUORATE_OPERATOR_<NAME>`. */
import { versionInTag } from "../../src/base/version.ts";
import { hostname } from "node:os";
import { QuorateError } from "../../src/base/errors.ts";
import { type Dialect, PLAIN, readFlags, scanEnvironment, scanFlags } from "../../src/process/flag-parser.ts";
import { boolean, choice, duration, flagHelp, type FlagValues, integer, list, text } from "../../src/process/flag.ts";
import type { LeaseTimes } from "../kube/election.ts";

export interface OperatorConfig {
  /** Null: every namespace. */
  readonly namespaces: readonly string[] | null;
  /** The namespace that the operator runs in. */
  readonly namespace: string;
  /** Name of the pod, or of the host outside Kubernetes. */
  readonly instance: string;
  /** Null: leader election is off. */
  readonly election: {
    readonly namespace: string;
    readonly name: string;
    readonly times: LeaseTimes;
  } | null;
  /** The address for probes and metrics. A null `host` means all addresses, both IPv4 and IPv6. */
  readonly metrics: { readonly host: string | null; readonly port: number };
  readonly logLevel: string;
  /** The number of objects that each controller reconciles at the same time. */
  readonly workers: number;
  /** The image that the operator runs from, also used for Jobs; null outside a container. */
  readonly operatorImage: string | null;
  /** Default image of members, without a tag. */
  readonly repository: string;
  /** Whether pods without a pull policy may pull from `DEFAULT_REPOSITORY`. */
  readonly pullsDefaultImage: boolean;
  readonly clusterDomain: string;
  readonly kubeconfig: string | null;
  readonly context: string | null;
}

/** Inputs of the configuration beside the flags. */
export interface Environment {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Content of /etc/resolv.conf; empty if there is no such file. */
  readonly resolvConf: string;
  /** Namespace of the pod's service account or of the kubeconfig's context; null if none is set. */
  readonly namespace: string | null;
}

/**
 * The default repository, which the chart uses too. No image is published under this name, but installations that provide their
 * own image under it rely on the default.
 */
export const DEFAULT_REPOSITORY = "ghcr.io/quorate/quorate";
const DEFAULT_CLUSTER_DOMAIN = "cluster.local";
const LEVELS = ["trace", "debug", "info", "warn", "error", "fatal", "silent"] as const;
const POSITIVE = { sign: "positive" } as const;
/** The width of the column of flag names in `--help`. */
const NAME_COLUMNS = 34;

const FLAGS = {
  "watch-namespaces": list("", "comma-separated list of namespaces to watch; defaults to all namespaces"),
  "leader-elect": boolean(true, "reconcile only while this replica holds the leader election lease", { takesWord: true }),
  "leader-election-namespace": text("", "namespace of the leader election lease; defaults to the operator's namespace"),
  "leader-election-name": text("quorate-operator", "name of the leader election lease"),
  "leader-election-lease-duration": duration(
    "15s",
    "how long other replicas wait for a renewal before they take the lease",
    POSITIVE,
  ),
  "leader-election-renew-deadline": duration("10s", "how long the leader tries to renew the lease before it exits", POSITIVE),
  "leader-election-retry-period": duration("2s", "time between two attempts to acquire or renew the lease", POSITIVE),
  "metrics-host": text("", "address on which to serve probes and metrics; defaults to all addresses"),
  "metrics-port": integer(8080, "port on which to serve /livez, /readyz and /metrics", { min: 0, max: 65_535 }),
  workers: integer(4, "number of objects of each kind, other than clusters, to reconcile at the same time", { min: 1, max: 100 }),
  "image-repository": text("", "image repository for members, without a tag; defaults to the operator's image"),
  "pull-default-image": boolean(false, `let members and Jobs pull ${DEFAULT_REPOSITORY}; set only if your own mirror serves it`),
  "cluster-domain": text("", "DNS domain of the Kubernetes cluster; defaults to the domain in /etc/resolv.conf"),
  kubeconfig: text("", "path to a kubeconfig file; defaults to the pod's service account, or KUBECONFIG"),
  context: text("", "kubeconfig context to use; defaults to the current context"),
  "log-level": choice(LEVELS, "info", `lowest level to log: ${LEVELS.join(", ")}`),
};

/** The operator's flag syntax: the plain one, but an integer may be written in any way that JavaScript knows, such as 8.08e3. */
const DIALECT: Dialect = { ...PLAIN, parseInteger: (given) => (Number.isInteger(+given) ? +given : null) };

function readFlagValues(args: readonly string[], env: Environment["env"]): FlagValues<typeof FLAGS> {
  const given = [...scanEnvironment(FLAGS, env, "QUORATE_OPERATOR_"), ...scanFlags(FLAGS, args, DIALECT).given];
  return readFlags(FLAGS, new Map(given), DIALECT).values;
}

export function helpText(): string {
  return [
    "quorate-operator [FLAGS]        runs the operator\n",
    "quorate-operator transfer …     transfers one backup; runs in the operator's Jobs\n",
    "quorate-operator archive …      alias for quorate archive; see archive --help\n\nFlags:\n",
    flagHelp(FLAGS, NAME_COLUMNS),
  ].join("");
}

/**
 * Returns the flags that select the credentials. They are read first, because the default namespace comes from the credentials.
 */
export function readCredentialFlags(
  args: readonly string[],
  env: Environment["env"],
): { readonly kubeconfig?: string; readonly context?: string } {
  const { kubeconfig, context } = readFlagValues(args, env);
  return { ...(kubeconfig === "" ? {} : { kubeconfig }), ...(context === "" ? {} : { context }) };
}

/** Returns the configuration. Throws a `QuorateError` ("configuration") that names the flag if a flag is invalid. */
export function readConfig(args: readonly string[], environment: Environment): OperatorConfig {
  const { env, resolvConf } = environment;
  const flags = readFlagValues(args, env);
  const namespaces = flags["watch-namespaces"];
  const namespace = env["POD_NAMESPACE"] || (environment.namespace ?? "default");
  const times = {
    leaseMs: flags["leader-election-lease-duration"],
    renewDeadlineMs: flags["leader-election-renew-deadline"],
    retryMs: flags["leader-election-retry-period"],
  };
  if (times.leaseMs <= times.renewDeadlineMs || times.renewDeadlineMs <= times.retryMs) {
    throw new QuorateError(
      "configuration",
      "--leader-election-lease-duration must be longer than the renew deadline, which must be longer than the retry period",
    );
  }
  const election = {
    namespace: flags["leader-election-namespace"] || namespace,
    name: flags["leader-election-name"],
    times,
  };
  const operatorImage = env["OPERATOR_IMAGE"] || null;
  return {
    namespaces: namespaces.length === 0 ? null : namespaces,
    namespace,
    instance: env["POD_NAME"] || hostname(),
    election: flags["leader-elect"] ? election : null,
    metrics: { host: flags["metrics-host"] || null, port: flags["metrics-port"] },
    logLevel: flags["log-level"],
    workers: flags.workers,
    operatorImage,
    repository: flags["image-repository"] || (operatorImage === null ? DEFAULT_REPOSITORY : repositoryOf(operatorImage)),
    pullsDefaultImage: flags["pull-default-image"],
    clusterDomain: flags["cluster-domain"] || (clusterDomainOf(resolvConf) ?? DEFAULT_CLUSTER_DOMAIN),
    kubeconfig: flags.kubeconfig || null,
    context: flags.context || null,
  };
}

/** Finds DOMAIN in the kubelet's line `search NAMESPACE.svc.DOMAIN svc.DOMAIN DOMAIN`; null if there is no such line. */
export function clusterDomainOf(resolvConf: string): string | null {
  const words = resolvConf
    .split("\n")
    .filter((line) => /^\s*search\s/.test(line))
    .flatMap((line) => line.trim().split(/\s+/).slice(1));
  const services = words.find((word) => word.startsWith("svc."));
  return services === undefined ? null : services.slice("svc.".length).replace(/\.$/, "");
}

/** An image's name without digest and tag. A colon before the last slash belongs to the registry's port. */
export function repositoryOf(image: string): string {
  const [name = ""] = image.split("@");
  const slash = name.lastIndexOf("/");
  const colon = name.indexOf(":", slash + 1);
  return colon < 0 ? name : name.slice(0, colon);
}

/**
 * Returns the pull policy for a cluster that sets none. Anyone could publish an image under the default name, so that name is not
 * pulled unless `pullsDefaultImage` is true.
 */
export function defaultPullPolicy(image: string, pullsDefaultImage = false): "IfNotPresent" | "Never" {
  return repositoryOf(image) === DEFAULT_REPOSITORY && !pullsDefaultImage ? "Never" : "IfNotPresent";
}

/** The image with the operator's program, for Jobs. */
export function ownImage({ operatorImage, repository }: OperatorConfig, version: string): string {
  return operatorImage ?? `${repository}:${version}`;
}

/**
 * Returns the default image tag for members. That is the tag of the operator's own image, which may add a commit and a hash of
 * the sources to `version`. Returns `version` itself if the operator's image is in another repository than the members', or has
 * another version.
 */
export function ownTag({ operatorImage, repository }: OperatorConfig, version: string): string {
  const [name = ""] = (operatorImage ?? "").split("@");
  const tag = name.startsWith(`${repository}:`) ? name.slice(repository.length + 1) : version;
  return versionInTag(tag) === version ? tag : version;
}
