/** Connects the archiver to its cluster, with its own flags, or with the flags and variables of `quorate ctl`. */
import type { ARCHIVED } from "../../../src/backup/flags.ts";
import type { Given, Runnable } from "../../../src/backup/program.ts";
import { serverNameOf, sourceOf } from "../../../src/backup/transfer/options.ts";
import { misconfigured } from "../../../src/backup/transfer/result.ts";
import type { SourceOptions } from "../../../src/backup/transfer/source.ts";
import { machineAuthorities } from "../../../src/client/machine-authorities.ts";
import { CREDENTIAL_FLAGS, loginOf, tlsFilesOf } from "../../../src/process/credential-flags.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { variablesOf } from "../../../src/process/variables.ts";

/** Each of the archiver's own flags, and the flags of `quorate ctl` that it replaces. */
const ALTERNATIVES: Readonly<Record<string, readonly string[]>> = {
  "tls-dir": ["cacert", "cert", "key", "insecure-skip-tls-verify"],
  "root-passwords": ["user", "password", "auth-jwt-token"],
};

/** Returns the command so that it also reads the environment variables of `quorate ctl`. */
export function withVariables<Result>(declared: Runnable<Result>): Runnable<Result> {
  return { ...declared, run: (given, io) => declared.run(addVariables(given, process.env), io) };
}

/**
 * The variables may have been set for another user or cluster. So they give no credentials if the command line has one of the
 * archiver's own flags, or an endpoint without TLS contradicts them.
 */
export function addVariables(given: Given, environment: NodeJS.ProcessEnv): Given {
  for (const [own, others] of Object.entries(ALTERNATIVES)) {
    const other = others.find((name) => given.has(name));
    if (given.has(own) && other !== undefined) misconfigured(`use either --${own} or --${other}`);
  }
  const hasOwnFlag = Object.keys(ALTERNATIVES).some((name) => given.has(name));
  const isPlaintext = /^(?:http|unix):/i.test(given.get("endpoints") ?? "");
  const names = Object.keys(CREDENTIAL_FLAGS).filter(
    (name) =>
      !hasOwnFlag &&
      !(isPlaintext && !ALTERNATIVES["root-passwords"]?.includes(name)) &&
      !(name === "auth-jwt-token" && given.has("user")) &&
      !(name === "password" && given.get("user")?.includes(":") === true),
  );
  return new Map([...variablesOf(environment, ["endpoints", ...names]), ...given]);
}

export function archivedCluster(
  options: FlagValues<typeof ARCHIVED>,
): Omit<SourceOptions, "signal"> {
  const source = sourceOf(options);
  const files = tlsFilesOf(options, source.endpoints);
  const tls =
    source.credentials.tls ??
    (files && { ...files, ca: files.ca ?? machineAuthorities(), ...serverNameOf(options) });
  const token = options["auth-jwt-token"];
  if (token !== "") return { ...source, credentials: { tls, token } };
  const login = loginOf(options);
  const user = login && {
    name: login.name,
    password:
      login.password ??
      misconfigured(
        `the user ${login.name} needs a password: write --user=NAME:PASSWORD, or add --password`,
      ),
  };
  return { ...source, credentials: { tls, user } };
}
