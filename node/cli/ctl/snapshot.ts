/** The command snapshot save. The file appears once it is complete. */
import { createHash } from "node:crypto";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { timeoutSignal } from "../../../src/base/timer.ts";
import type { Client } from "../../../src/client/client.ts";
import { type Context, command } from "./context.ts";
import { CtlError, Exit, fileMessage, messageOf } from "./exit.ts";

const HASH_BYTES = 32;
const OWNER_ONLY = 0o600;

/** Resolves with the storage version of the snapshot. */
async function download(ctl: Context, path: string): Promise<string> {
  // Wrong flags are found before a file is touched.
  const client = await ctl.client();
  const part = `${path}.part`;
  const file = await open(part, "w", OWNER_ONLY).catch((thrown: unknown) => {
    throw new Error(`could not open ${part} (${fileMessage(thrown)})`);
  });
  try {
    const version = await copy(ctl, client, file);
    await file.sync();
    await file.close();
    await rename(part, path);
    return version;
  } catch (thrown) {
    await file.close().catch(() => {});
    await rm(part, { force: true });
    throw thrown;
  }
}

async function copy(ctl: Context, client: Client, file: FileHandle): Promise<string> {
  const limited = ctl.isSet("command-timeout");
  const deadline = limited ? [timeoutSignal(ctl.flags["command-timeout"])] : [];
  const signal = AbortSignal.any([ctl.io.signal, ...deadline]);
  const hash = createHash("sha256");
  let tail = Buffer.alloc(0);
  let version = "";
  for await (const piece of client.maintenance.snapshot({ signal })) {
    await file.writeFile(piece.bytes);
    version = piece.version;
    // The last bytes are the hash of all bytes before them, so the newest ones are kept out of the hash.
    const known = Buffer.concat([tail, piece.bytes]);
    const cut = Math.max(0, known.length - HASH_BYTES);
    hash.update(known.subarray(0, cut));
    tail = known.subarray(cut);
  }
  if (tail.length < HASH_BYTES)
    throw new Error(`sha256 checksum not found [bytes: ${tail.length}]`);
  if (!hash.digest().equals(tail))
    throw new Error("sha256 checksum does not match: the snapshot was damaged on its way");
  return version;
}

export const SNAPSHOT_COMMAND = command({
  words: "snapshot save",
  usage: "FILE",
  help: "saves a member's database to a file",
  atSignal: "cleansUp",
  misuse: "snapshot save expects one argument <filename>",
  async run(ctl, [path]) {
    const endpoints = await ctl.endpoints();
    try {
      if (endpoints.length !== 1) {
        const all = endpoints.join(" ");
        throw new Error(`snapshot must be requested to one selected node, not multiple [${all}]`);
      }
      const version = await download(ctl, path);
      ctl.print(`Snapshot saved at ${path}\n`);
      if (version !== "") ctl.print(`Server version ${version}\n`);
    } catch (thrown) {
      throw new CtlError(Exit.interrupted, messageOf(thrown));
    }
  },
});
