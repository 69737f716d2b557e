/** Implements `quorate ctl console`, which serves the web console. */
import { once } from "node:events";
import * as flag from "../../../src/process/flag.ts";
import { command } from "./context.ts";
import { CtlError, Exit, messageOf } from "./exit.ts";
import { tlsOf } from "./globals.ts";
import { ctlCommandLine, userOf } from "./own-command.ts";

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
    // The console changes nothing, but shows the command that would undo a change.
    const undoCommand = (key: string, revision: number, flags: readonly string[]): string => {
      const undo = ["undo", `--revision=${revision}`, ...flags];
      const operands = key.startsWith("-") ? ["--", key] : [key];
      return ctlCommandLine(ctl, client.endpoints, [...undo, ...operands]);
    };
    const viewer = { client, tls, user: userOf(ctl.flags), showsSecrets, undoCommand };
    await using server = await ConsoleServer.start(viewer, port).catch((thrown: unknown) => {
      throw new CtlError(Exit.error, `cannot serve the console: ${messageOf(thrown)}`);
    });
    ctl.print(`The console is at ${server.url}\n`);
    if (!ctl.io.signal.aborted) await once(ctl.io.signal, "abort");
  },
});
