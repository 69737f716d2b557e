/** Builds a command line for the user that runs `quorate ctl` on the same cluster as the running command. */
import { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { shellWord } from "../../../src/base/shell-word.ts";
import { readUserPem } from "../../../src/base/user-file.ts";
import { PLUGIN_CALL_VARIABLE } from "../../../src/process/plugin-call.ts";
import { commandLine } from "../base/greeting.ts";
import type { Context } from "./context.ts";
import type { Globals } from "./globals.ts";

/** `words` are the command and its arguments. If the kubectl plugin has started this process, the line runs the plugin. */
export function ctlCommandLine(
  { flags, io }: Pick<Context, "flags" | "io">,
  endpoints: readonly string[],
  words: readonly string[],
): string {
  const pluginCall = io.environment[PLUGIN_CALL_VARIABLE];
  if (pluginCall === undefined)
    return commandLine(["ctl", ...connectionFlags(flags, endpoints), ...words]);
  return [...(JSON.parse(pluginCall) as string[]), ...words].map(shellWord).join(" ");
}

/**
 * Returns flags that connect to the same cluster from any shell and folder. They include no password or token, because they
 * are shown on the console's page and in the logs of CI.
 */
function connectionFlags(flags: Globals, endpoints: readonly string[]): string[] {
  const files = (["cacert", "cert", "key"] as const).flatMap((name) => {
    const file = flags[name];
    return file === null ? [] : [`--${name}=${resolve(file)}`];
  });
  return [
    `--endpoints=${endpoints.join(",")}`,
    ...files,
    ...(flags["insecure-transport"] ? [] : ["--insecure-transport=false"]),
    ...(flags["insecure-skip-tls-verify"] ? ["--insecure-skip-tls-verify"] : []),
    ...(flags.user === "" ? [] : [`--user=${userOf(flags)}`]),
  ];
}

/** Returns the user name by which the members know this client, or null if neither --user nor a certificate names one. */
export function userOf({ user, password, cert }: Globals): string | null {
  if (user !== "") return password === "" ? user.replace(/:.*/s, "") : user;
  if (cert === null) return null;
  const { CN } = new X509Certificate(readUserPem(cert)).toLegacyObject().subject;
  return typeof CN === "string" ? CN : null;
}
