/** Implements `quorate ctl console`, which serves the web console. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { resolve } from "node:path";
import { readUserPem } from "../../../src/base/user-file.ts";
import * as flag from "../../../src/process/flag.ts";
import { PLUGIN_CALL_VARIABLE } from "../../../src/process/plugin-call.ts";
import { shellWord } from "../../../src/base/shell-word.ts";
import { commandLine } from "../base/greeting.ts";
import { command } from "./context.ts";
import { CtlError, Exit, messageOf } from "./exit.ts";
import { type Globals, tlsOf } from "./globals.ts";

export const CONSOLE_COMMAND = command({
  words: "console",
  help: "serves a read-only console for the browser, on this machine",
  misuse: "console takes no arguments: name the cluster with --endpoints",
  flags: {
    port: flag.integer(0, "port to listen on at 127.0.0.1; 0 means any free port", {
      min: 0,
      max: 65_535,
    }),
    "show-secrets": flag.boolean(false, "show the contents of Kubernetes Secrets"),
  },
  // Ctrl-C is the normal way to end the command.
  atSignal: "completes",
  async run(ctl) {
    const { port, "show-secrets": showsSecrets } = ctl.flags;
    const { ConsoleServer } = await import("../../console/server.ts");
    const client = await ctl.client();
    const tls = tlsOf(ctl.flags, client.endpoints);
    // The console changes nothing, but shows the command that would undo a change. If the kubectl plugin has started this
    // process, the variable has the plugin's command line as JSON, and the shown command begins with that.
    const pluginCall = ctl.io.environment[PLUGIN_CALL_VARIABLE];
    const undoCommand = (key: string, revision: number, overwrites: boolean): string => {
      const undo = ["undo", `--revision=${revision}`, ...(overwrites ? ["--overwrite"] : [])];
      const operands = key.startsWith("-") ? ["--", key] : [key];
      if (pluginCall === undefined) {
        const connection = connectionFlags(ctl.flags, client.endpoints);
        return commandLine(["ctl", ...connection, ...undo, ...operands]);
      }
      const pluginWords = JSON.parse(pluginCall) as string[];
      return [...pluginWords, ...undo, ...operands].map(shellWord).join(" ");
    };
    const viewer = { client, tls, user: userOf(ctl.flags), showsSecrets, undoCommand };
    await using server = await ConsoleServer.start(viewer, port).catch((thrown: unknown) => {
      throw new CtlError(Exit.error, `cannot serve the console: ${messageOf(thrown)}`);
    });
    ctl.print(`The console is at ${server.url}\n`);
    if (!ctl.io.signal.aborted) await once(ctl.io.signal, "abort");
  },
});

/**
 * Returns flags that connect to the same cluster from any shell and folder. They include no password or token, because the
 * console's page shows them.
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
function userOf({ user, password, cert }: Globals): string | null {
  if (user !== "") return password === "" ? user.replace(/:.*/s, "") : user;
  if (cert === null) return null;
  const { CN } = new X509Certificate(readUserPem(cert)).toLegacyObject().subject;
  return typeof CN === "string" ? CN : null;
}
