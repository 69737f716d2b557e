/** Reads the `--discovery…` flags, with which a new member finds its peers if `--initial-cluster` does not name them. */
import type { ClientOptions } from "../../../src/client/client.ts";
import { splitList } from "../../../src/process/flag.ts";
import { throwConfigError } from "./flag.ts";
import type { FlagOf, MemberFlags } from "./flags.ts";
import { initialClusterText } from "./initial-cluster.ts";

export type Discovery =
  /** SRV records of a domain. `service` is a suffix of their names, or empty. */
  | { readonly kind: "dns"; readonly domain: string; readonly service: string }
  /** Keys below a token in another cluster. */
  | { readonly kind: "cluster"; readonly token: string; readonly client: ClientOptions }
  /** A URL of the discovery service that etcd supports until 3.5. */
  | { readonly kind: "url"; readonly url: string };

/** Returns how the member discovers its peers, or null if flags or a boot file name the members. */
export function readDiscovery(flags: MemberFlags): Discovery | null {
  const sources = [
    "initial-cluster",
    "boot-dir",
    "discovery",
    "discovery-srv",
    "discovery-endpoints",
  ] as const;
  const given = sources.filter((name) => {
    const value = name === "initial-cluster" ? initialClusterText(flags) : (flags[name] ?? "");
    return value !== "";
  });
  const discoveryFlag = given.find((name) => name.startsWith("discovery"));
  const [first = "", second = ""] = given;
  if (discoveryFlag !== undefined && given.length > 1) {
    throwConfigError(`--${first} and --${second} both determine the members: remove one`);
  }
  const token = flags["discovery-token"];
  const hasToken = token !== "";
  const needsToken = discoveryFlag === "discovery-endpoints";
  if (hasToken !== needsToken) {
    throwConfigError(
      "--discovery-token and --discovery-endpoints must be used together: set both or neither",
    );
  }
  if (discoveryFlag === undefined) return null;
  if (discoveryFlag === "discovery-srv") {
    return { kind: "dns", domain: flags[discoveryFlag], service: flags["discovery-srv-name"] };
  }
  if (flags["initial-cluster-state"] === "existing") {
    throwConfigError(
      `--${discoveryFlag} is only for new clusters: list the members of this one in --initial-cluster`,
    );
  }
  if (discoveryFlag === "discovery-endpoints") {
    return {
      kind: "cluster",
      token,
      client: clientOptions(flags, splitList(flags[discoveryFlag])),
    };
  }
  const url = flags.discovery;
  if (!/^https?:\/\/[^/]+\/./.test(url)) {
    throwConfigError(`--discovery=${url} must be a URL with a token, such as https://HOST/TOKEN`);
  }
  return { kind: "url", url: url.replace(/\/$/, "") };
}

function clientOptions(flags: MemberFlags, endpoints: readonly string[]): ClientOptions {
  const file = (name: FlagOf<string>): { readonly file: string } | undefined =>
    flags[name] === "" ? undefined : { file: flags[name] };
  const [ca, cert, key] = [file("discovery-cacert"), file("discovery-cert"), file("discovery-key")];
  const secure =
    !flags["discovery-insecure-transport"] ||
    endpoints.some((each) => each.startsWith("https:")) ||
    [ca, cert, key].some((each) => each !== undefined);
  const insecureSkipVerify = flags["discovery-insecure-skip-tls-verify"];
  const requestMs = flags["discovery-request-timeout"];
  const dialMs = flags["discovery-dial-timeout"];
  return {
    endpoints,
    ...(secure && { tls: { ca, cert, key, insecureSkipVerify } }),
    ...userOf(flags),
    attemptTimeoutMs: Math.max(1, requestMs),
    timeoutMs: Math.max(1, requestMs + dialMs),
  };
}

/** Returns the user for the discovery cluster, if any. `--discovery-user` may contain the password after a colon. */
function userOf(flags: MemberFlags): Pick<ClientOptions, "user"> {
  const [name = "", ...rest] = flags["discovery-user"].split(":");
  if (name === "") return {};
  const password = flags["discovery-password"] || rest.join(":");
  if (password === "") throwConfigError("--discovery-user needs --discovery-password: add it");
  return { user: { name, password } };
}
