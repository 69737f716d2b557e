/**
 * The report that `quorate snapshot restore` prints: the settings of the new member, which of them are defaults, and how to start
 * it.
 */
import { type HostUrl, hostUrl, portOf } from "../../../src/base/urls.ts";
import type { Config } from "../../base/config/config.ts";
import { commandLine } from "../base/greeting.ts";
import type { MemberFlag, RestoreSettings } from "./restore-settings.ts";

export interface Restored extends RestoreSettings {
  readonly revision: number;
  readonly warning: string | null;
  /** Ids are hexadecimal. */
  readonly clusterId: string;
  readonly memberId: string;
}

const LABEL_COLUMNS = 17;
/** By default, clients use port 2379 and peers use port 2380. */
const PEER_PORT_MINUS_CLIENT_PORT = 1;
const CERTIFICATE_FLAGS = ["", "peer-"].flatMap((side) => [
  `--${side}cert-file=CERT`,
  `--${side}key-file=KEY`,
  `--${side}trusted-ca-file=CA`,
]);

/** `flags` has the values that the user gave, and null for each flag that was left out. */
export function restoreReport(
  restored: Restored,
  flags: Readonly<Record<"min-revision" | "follow", string | null>>,
): string {
  const { config, given, revision, warning, clusterId, memberId } = restored;
  const members = [...config.initialCluster].flatMap(([name, urls]) =>
    urls.map((url) => `${name}=${url}`),
  );
  const line = (label: string, value: string, flag: MemberFlag): string =>
    `  ${label.padEnd(LABEL_COLUMNS)}${value}${given.has(flag) ? "" : " (default)"}\n`;
  return [
    `Restored revision ${revision} for member ${memberId} of the new cluster ${clusterId}:\n\n`,
    line("name", config.name, "name"),
    line("data directory", config.dataDir, "data-dir"),
    config.walDir === null ? "" : line("log", config.walDir, "wal-dir"),
    line("peer URLs", config.advertisePeerUrls.join(","), "initial-advertise-peer-urls"),
    line("cluster", members.join(","), "initial-cluster"),
    line("cluster's token", config.initialClusterToken, "initial-cluster-token"),
    warning === null ? "" : `\n${warning}\n`,
    otherMembersReminder(config, flags["min-revision"]),
    startAdvice(restored, flags.follow !== null),
  ].join("");
}

function startAdvice({ config, hasMemberSettings }: Restored, isFollowing: boolean): string {
  if (hasMemberSettings)
    return `Start this member with its usual settings, which must agree with those above${isFollowing ? ", and with --follow-endpoints" : ""}.\n`;
  return [
    `Start this member:\n\n  ${startCommand(config, isFollowing)}\n`,
    hasTls(config)
      ? "\nReplace CERT, KEY, and CA with the files of the member's certificate, its key, and your CA.\n"
      : "",
    isFollowing ? "\nURLS are the client URLs of the cluster that it follows.\n" : "",
  ].join("");
}

function otherMembersReminder(
  { name, initialCluster }: Config,
  minRevision: string | null,
): string {
  const others = [...initialCluster.keys()].filter((each) => each !== name);
  if (others.length === 0) return "\n";
  const minimum = minRevision === null ? "" : ` and --min-revision=${minRevision}`;
  return `\nRestore the same file for ${others.join(" and ")}, with the same --initial-cluster${minimum}, if you have not already.\n`;
}

function hasTls({ advertisePeerUrls }: Config): boolean {
  return advertisePeerUrls.some((url) => hostUrl(url).protocol === "https:");
}

/**
 * Returns a command that starts the restored member. A snapshot has no client URLs, so the command suggests the port below that
 * of each peer URL. If the peers use TLS, the command suggests TLS for clients too, so that it does not open a secured cluster's
 * data to every client.
 */
function startCommand(config: Config, isFollowing: boolean): string {
  const peers = config.advertisePeerUrls.map(hostUrl);
  const scheme = hasTls(config) ? "https" : "http";
  const clients = peers.map((url) => {
    const port = portOf(url) - PEER_PORT_MINUS_CLIENT_PORT;
    return `${scheme}://${url.hostname}:${port}`;
  });
  return commandLine([
    `--name=${config.name}`,
    `--data-dir=${config.dataDir}`,
    ...(config.walDir === null ? [] : [`--wal-dir=${config.walDir}`]),
    `--listen-peer-urls=${peers.map(listenUrl).join(",")}`,
    `--listen-client-urls=${clients.map((text) => listenUrl(hostUrl(text))).join(",")}`,
    `--advertise-client-urls=${clients.join(",")}`,
    ...(hasTls(config) ? CERTIFICATE_FLAGS : []),
    ...(isFollowing ? ["--follow-endpoints=URLS"] : []),
  ]);
}

/** Returns the URL to listen on. A member cannot listen on a DNS name, so such a name is replaced by 0.0.0.0. */
function listenUrl(url: HostUrl): string {
  // An IPv4 address has only digits and dots, and an IPv6 address is in brackets.
  const isIpAddress = /^[\d.]+$|^\[/.test(url.hostname);
  const canListen = url.hostname === "localhost" || isIpAddress;
  return `${url.protocol}//${canListen ? url.hostname : "0.0.0.0"}:${portOf(url)}`;
}
