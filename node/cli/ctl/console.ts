/** The command console. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readUserPem } from "../../../src/base/user-file.ts";
import * as flag from "../../../src/process/flag.ts";
import { command } from "./context.ts";
import { CtlError, Exit, messageOf } from "./exit.ts";
import { type Globals, tlsOf } from "./globals.ts";

export const CONSOLE_COMMAND = command({
  words: "console",
  help: "serves a read-only console for the browser, on this machine",
  misuse: "console takes no arguments: name the cluster with --endpoints",
  flags: {
    port: flag.integer(0, "the port at 127.0.0.1; 0 is any free one", { min: 0, max: 65_535 }),
    "show-secrets": flag.boolean(false, "show the contents of Kubernetes Secrets"),
  },
  atSignal: "completes",
  async run(ctl) {
    const { port, "show-secrets": showsSecrets } = ctl.flags;
    const { ConsoleServer } = await import("../../console/server.ts");
    const client = await ctl.client();
    const tls = tlsOf(ctl.flags, client.endpoints);
    const viewer = { client, tls, user: userOf(ctl.flags), showsSecrets };
    await using server = await ConsoleServer.start(viewer, port).catch((thrown: unknown) => {
      throw new CtlError(Exit.error, `cannot serve the console: ${messageOf(thrown)}`);
    });
    ctl.print(`The console is at ${server.url}\n`);
    if (!ctl.io.signal.aborted) await once(ctl.io.signal, "abort");
  },
});

/** The name by which the members know this client; null if only a token tells. */
function userOf({ user, password, cert }: Globals): string | null {
  if (user !== "") return password === "" ? user.replace(/:.*/s, "") : user;
  if (cert === null) return null;
  const { CN } = new X509Certificate(readUserPem(cert)).toLegacyObject().subject;
  return typeof CN === "string" ? CN : null;
}
