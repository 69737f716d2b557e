/**
 * Reads and checks the `--follow-…` flags. They tell the leader of a standby or a read replica how to reach the cluster that it
 * follows, which may be Quorate or etcd.
 */
import type { TlsOptions } from "../../../src/client/client.ts";
import { throwConfigError } from "./flag.ts";
import type { MemberFlags } from "./flags.ts";

export interface FollowConfig {
  /** Empty if the flag is not set. */
  readonly endpoints: readonly string[];
  /** Null for the defaults, which are the CAs of Node.js and of the operating system, and no client certificate. */
  readonly tls: TlsOptions | null;
  /** The user to log in as, or null. The password file is read at each connection, so that the password may change. */
  readonly user: { readonly name: string; readonly passwordFile: string } | null;
  /** How old the data may be for a read to be answered. Infinity means no limit. */
  readonly maxStalenessMs: number;
}

export function readFollow(flags: MemberFlags): FollowConfig {
  return {
    endpoints: flags["follow-endpoints"],
    tls: readTls(flags),
    user: readUser(flags),
    maxStalenessMs: flags["follow-max-staleness"],
  };
}

function readTls(flags: MemberFlags): TlsOptions | null {
  const [ca, cert, key] = (["trusted-ca", "cert", "key"] as const).map((name) => {
    const file = flags[`follow-${name}-file`];
    return file === "" ? undefined : { file };
  });
  if (cert !== undefined && key === undefined)
    throwConfigError("--follow-cert-file needs --follow-key-file: add it");
  if (key !== undefined && cert === undefined)
    throwConfigError("--follow-key-file needs --follow-cert-file: add it");
  const serverName = flags["follow-server-name"] || undefined;
  const hasTlsFlag = [ca, cert, serverName].some((each) => each !== undefined);
  return hasTlsFlag ? { ca, cert, key, serverName } : null;
}

function readUser(flags: MemberFlags): FollowConfig["user"] {
  const name = flags["follow-user"];
  const passwordFile = flags["follow-password-file"];
  if (name !== "" && passwordFile === "")
    throwConfigError("--follow-user needs --follow-password-file: add it");
  if (name === "" && passwordFile !== "")
    throwConfigError("--follow-password-file needs --follow-user: add it");
  return name === "" ? null : { name, passwordFile };
}
