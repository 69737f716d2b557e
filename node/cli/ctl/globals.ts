/** The flags that every command of `quorate ctl` takes: endpoints, credentials, output format. */
import { Client, type ClientOptions, type TlsOptions } from "../../../src/client/client.ts";
import { machineAuthorities } from "../../tls/machine-authorities.ts";
import { badArgs, CtlError, Exit } from "./exit.ts";
import { type Flag, type Flags } from "./flags.ts";

export const HELP_FLAG: Flag = { name: "help", short: "h", kind: "bool", help: "print this" };

export const GLOBAL_FLAGS: readonly Flag[] = [
  {
    name: "endpoints",
    kind: "list",
    initial: "127.0.0.1:2379",
    help: "addresses of the members, comma-separated",
  },
  {
    name: "write-out",
    short: "w",
    kind: "string",
    initial: "simple",
    help: "output format: fields, json, protobuf, simple or table",
  },
  { name: "hex", kind: "bool", help: "print keys and values as hex encoded strings" },
  {
    name: "user",
    kind: "string",
    help: "name[:password]; the command asks for a missing password",
  },
  { name: "password", kind: "string", help: "the password of --user" },
  {
    name: "auth-jwt-token",
    kind: "string",
    help: "JSON Web Token, instead of --user and --password",
  },
  {
    name: "cacert",
    kind: "string",
    help: "file with the certificate authorities of the members (PEM)",
  },
  { name: "cert", kind: "string", help: "file with the client certificate (PEM)" },
  { name: "key", kind: "string", help: "file with the key of --cert (PEM)" },
  {
    name: "insecure-skip-tls-verify",
    kind: "bool",
    help: "accept any certificate of a member; for tests only",
  },
  {
    name: "insecure-transport",
    kind: "bool",
    initial: "true",
    help: "false: use TLS for endpoints without https:// too",
  },
  {
    name: "command-timeout",
    kind: "duration",
    initial: "5s",
    help: "timeout of commands that do not run until they are stopped",
  },
  {
    name: "dial-timeout",
    kind: "duration",
    initial: "2s",
    help: "accepted; connections are tried until --command-timeout",
  },
  { name: "keepalive-time", kind: "duration", initial: "2s", help: "accepted, without effect" },
  { name: "keepalive-timeout", kind: "duration", initial: "6s", help: "accepted, without effect" },
  { name: "max-request-bytes", kind: "int", initial: "0", help: "accepted; the server decides" },
  { name: "max-recv-bytes", kind: "int", initial: "0", help: "accepted, without effect" },
  {
    name: "insecure-discovery",
    kind: "bool",
    initial: "true",
    help: "false: use only SRV records with TLS, and require the domain in certificates",
  },
  { name: "debug", kind: "bool", help: "accepted, without effect" },
  {
    name: "discovery-srv",
    short: "d",
    kind: "string",
    help: "domain with SRV records that name the endpoints",
  },
  { name: "discovery-srv-name", kind: "string", help: "suffix of the names of the SRV records" },
];

/** Sets flags that are not on the command line from `QUORATECTL_<NAME>` or else `ETCDCTL_<NAME>`. */
export function readEnvironment(
  flags: Flags,
  environment: Readonly<Record<string, string | undefined>>,
): void {
  for (const flag of GLOBAL_FLAGS) {
    if (flags.isSet(flag.name)) continue;
    const name = flag.name.toUpperCase().replaceAll("-", "_");
    const value = environment[`QUORATECTL_${name}`] ?? environment[`ETCDCTL_${name}`] ?? "";
    if (value !== "") flags.set(flag, value);
  }
}

export const FORMATS = ["simple", "fields", "json", "protobuf", "table"] as const;
export type Format = (typeof FORMATS)[number];

/** The formats of most commands: those of a response, and with `fields`. */
export const MESSAGE_FORMATS: readonly Format[] = ["simple", "json", "protobuf"];
export const FIELD_FORMATS: readonly Format[] = [...MESSAGE_FORMATS, "fields"];

export function formatOf(flags: Flags): Format {
  const wanted = flags.string("write-out");
  const format = FORMATS.find((each) => each === wanted);
  if (format === undefined) throw new CtlError(Exit.badFeature, "unsupported output format");
  return format;
}

/** `askPassword` is called if there is a user without a password. */
export async function openClient(
  flags: Flags,
  endpoints: readonly string[],
  askPassword: (user: string) => Promise<string>,
): Promise<Client> {
  const timeoutMs = flags.duration("command-timeout");
  const token = flags.string("auth-jwt-token");
  const options: ClientOptions = {
    endpoints,
    timeoutMs,
    attemptTimeoutMs: timeoutMs,
    tls: tlsOf(flags, endpoints),
    ...(token === "" ? { user: await userOf(flags, askPassword) } : { token }),
  };
  try {
    return new Client(options);
  } catch (thrown) {
    throw badArgs(thrown instanceof Error ? thrown.message : String(thrown));
  }
}

export function tlsOf(flags: Flags, endpoints: readonly string[]): TlsOptions | undefined {
  for (const name of ["cert", "key", "cacert"]) {
    if (flags.isSet(name) && flags.string(name) === "")
      throw badArgs(`empty string is passed to --${name} option`);
  }
  const file = (name: string): { readonly file: string } | undefined =>
    flags.isSet(name) ? { file: flags.string(name) } : undefined;
  const [ca, cert, key] = [file("cacert"), file("cert"), file("key")];
  const insecureSkipVerify = flags.bool("insecure-skip-tls-verify");
  const isRequired =
    !flags.bool("insecure-transport") || endpoints.some((one) => one.startsWith("https:"));
  if (!isRequired && ca === undefined && cert === undefined && key === undefined) return undefined;
  // A forged record could name any host, so a certificate for that host would prove nothing.
  const domain = flags.bool("insecure-discovery") ? "" : flags.string("discovery-srv");
  const named = domain === "" ? {} : { serverName: domain };
  return { ca: ca ?? machineAuthorities(), cert, key, insecureSkipVerify, ...named };
}

async function userOf(
  flags: Flags,
  askPassword: (user: string) => Promise<string>,
): Promise<{ readonly name: string; readonly password: string } | undefined> {
  const user = flags.string("user");
  if (user === "") return undefined;
  const password = flags.string("password");
  if (password !== "") return { name: user, password };
  const colon = user.indexOf(":");
  if (colon >= 0) return { name: user.slice(0, colon), password: user.slice(colon + 1) };
  return { name: user, password: await askPassword(user) };
}
