/** The flags that every command of `quorate ctl` takes: endpoints, credentials, output format. */
import type { Client, ClientOptions, TlsOptions } from "../../../src/client/client.ts";
import { CREDENTIAL_FLAGS, loginOf, tlsFilesOf } from "../../../src/process/credential-flags.ts";
import * as flag from "../../../src/process/flag.ts";
import { machineAuthorities } from "../../../src/client/machine-authorities.ts";
import { badArgs, CtlError, Exit } from "./exit.ts";

export const GLOBAL_FLAGS = {
  // Unlike other list flags, this one keeps repeated items.
  endpoints: flag.map(
    flag.text("127.0.0.1:2379", "addresses of the members, comma-separated"),
    (text) => text.split(",").map((item) => item.trim()),
  ),
  "write-out": flag.text("simple", "output format: fields, json, protobuf, simple or table", {
    short: "w",
  }),
  hex: flag.boolean(false, "print keys and values as hex encoded strings"),
  ...CREDENTIAL_FLAGS,
  "command-timeout": flag.duration(
    "5s",
    "timeout of a command, except for commands that run until you stop them",
  ),
  "dial-timeout": flag.duration(
    "2s",
    "accepted without effect; the command tries to connect until --command-timeout expires",
  ),
  "keepalive-time": flag.duration("2s", "accepted without effect"),
  "keepalive-timeout": flag.duration("6s", "accepted without effect"),
  "max-request-bytes": flag.integer(
    0,
    "accepted without effect; the server limits the size of requests",
  ),
  "max-recv-bytes": flag.integer(0, "accepted without effect"),
  "insecure-discovery": flag.boolean(
    true,
    "accept SRV records of endpoints without TLS; if false, use only TLS endpoints whose certificates name the --discovery-srv domain",
  ),
  debug: flag.boolean(false, "accepted without effect"),
  "discovery-srv": flag.text("", "domain with SRV records that name the endpoints", { short: "d" }),
  "discovery-srv-name": flag.text("", "suffix of the names of the SRV records"),
};

export type Globals = flag.FlagValues<typeof GLOBAL_FLAGS>;

export const FORMATS = ["simple", "fields", "json", "protobuf", "table"] as const;
export type Format = (typeof FORMATS)[number];

/** The output formats of most commands that print a response. `FIELD_FORMATS` adds the format `fields`. */
export const MESSAGE_FORMATS: readonly Format[] = ["simple", "json", "protobuf"];
export const FIELD_FORMATS: readonly Format[] = [...MESSAGE_FORMATS, "fields"];

export function formatOf(flags: Globals): Format {
  const wanted = flags["write-out"];
  const format = FORMATS.find((each) => each === wanted);
  if (format === undefined)
    throw new CtlError(
      Exit.badFeature,
      `unsupported output format\nUse one of ${FORMATS.join(", ")}.`,
    );
  return format;
}

/** Creates a client from the flags. Calls `askPassword` if the flags name a user but no password. */
export async function openClient(
  flags: Globals,
  endpoints: readonly string[],
  askPassword: (user: string) => Promise<string>,
  more: Partial<ClientOptions> = {},
): Promise<Client> {
  const timeoutMs = flags["command-timeout"];
  const token = flags["auth-jwt-token"];
  const options: ClientOptions = {
    endpoints,
    timeoutMs,
    attemptTimeoutMs: timeoutMs,
    tls: tlsOf(flags, endpoints),
    ...(token === "" ? { user: await userOf(flags, askPassword) } : { token }),
    ...more,
  };
  // The client needs grpc-js, which takes longer to load than everything else that a command needs.
  const library = await import("../../../src/client/client.ts");
  try {
    return new library.Client(options);
  } catch (thrown) {
    throw badArgs(thrown instanceof Error ? thrown.message : String(thrown));
  }
}

/** Returns the client's TLS options, or undefined if neither the flags nor the endpoints ask for TLS. */
export function tlsOf(flags: Globals, endpoints: readonly string[]): TlsOptions | undefined {
  const empty = (["cert", "key", "cacert"] as const).find((name) => flags[name] === "");
  if (empty !== undefined) throw badArgs(`empty string is passed to --${empty} option`);
  const files = tlsFilesOf(flags, endpoints);
  if (files === undefined) return undefined;
  // With --insecure-discovery=false, certificates must name the domain of --discovery-srv. A forged SRV record could name any
  // host, so a certificate for that host would prove nothing.
  const domain = flags["insecure-discovery"] ? "" : flags["discovery-srv"];
  const serverNameOption = domain === "" ? {} : { serverName: domain };
  return { ...files, ca: files.ca ?? machineAuthorities(), ...serverNameOption };
}

async function userOf(
  flags: Globals,
  askPassword: (user: string) => Promise<string>,
): Promise<{ readonly name: string; readonly password: string } | undefined> {
  const login = loginOf(flags);
  return login && { ...login, password: login.password ?? (await askPassword(login.name)) };
}
