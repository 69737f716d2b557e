/** Implements `quorate ctl snapshot save`. The file appears once it is complete. */
import { TransferError } from "../../../src/backup/transfer/result.ts";
import { timeoutSignal } from "../../../src/base/timer.ts";
import { DIGEST_BYTES } from "../../../src/etcd-files/snapshot-digest.ts";
import { chooseMember } from "../base/choose-member.ts";
import {
  DOWNLOAD_OPTIONS,
  refuseTerminal,
  type SavedSnapshot,
  saveSnapshot,
  STANDARD_OUTPUT,
} from "../base/save-snapshot.ts";
import { type Context, command } from "./context.ts";
import { CtlError, Exit, fileMessage, messageOf } from "./exit.ts";

async function download(ctl: Context, endpoint: string, path: string): Promise<SavedSnapshot> {
  const client = await ctl.clientOf([endpoint], DOWNLOAD_OPTIONS);
  // A download can take long, so --command-timeout applies only if the user has set it.
  const hasTimeout = ctl.isSet("command-timeout");
  const deadline = hasTimeout ? [timeoutSignal(ctl.flags["command-timeout"])] : [];
  const signal = AbortSignal.any([ctl.io.signal, ...deadline]);
  let receivedBytes = 0;
  try {
    return await saveSnapshot(
      client,
      path,
      { ...ctl.io, signal },
      (_, received) => (receivedBytes = received),
    );
  } catch (cause) {
    const { syscall, path: file = path } = cause as NodeJS.ErrnoException;
    if (syscall === "open") {
      // Show the temporary file's name without its random part, so that the message matches etcdctl's.
      const shown = file.endsWith(".part") ? `${path}.part` : file;
      const reason = fileMessage(cause).replace(file, () => shown);
      throw new Error(`could not open ${shown} (${reason})`, { cause });
    }
    if (!(cause instanceof TransferError)) throw cause;
    // The checksum did not verify. It is at the end of the download, which may have been too short even to contain one.
    if (receivedBytes < DIGEST_BYTES)
      throw new Error(`sha256 checksum not found [bytes: ${receivedBytes}]`, { cause });
    throw new Error("sha256 checksum does not match: the snapshot was damaged on its way", {
      cause,
    });
  }
}

export const SNAPSHOT_COMMAND = command({
  words: "snapshot save",
  usage: "FILE",
  help: "saves a member's database to a file, or with - to standard output",
  atSignal: "cleansUp",
  misuse: "snapshot save expects one argument <filename>",
  async run(ctl, [path]) {
    const endpoints = await ctl.endpoints();
    try {
      refuseTerminal(path, ctl.io);
      // Several endpoints are an error only on the command line. If they come from elsewhere, such as an environment variable,
      // `chooseMember` picks the member with the newest data.
      if (endpoints.length !== 1 && ctl.isOnLine("endpoints")) {
        const all = endpoints.join(" ");
        throw new Error(`snapshot must be requested to one selected node, not multiple [${all}]`);
      }
      const endpoint = await chooseMember(endpoints, (one) => ctl.clientOf([one]), ctl.io);
      const { version } = await download(ctl, endpoint, path);
      if (path === STANDARD_OUTPUT) return;
      ctl.print(`Snapshot saved at ${path}\n`);
      if (version !== "") ctl.print(`Server version ${version}\n`);
    } catch (thrown) {
      // As in etcdctl, every failure to save has this exit code.
      throw new CtlError(Exit.interrupted, messageOf(thrown));
    }
  },
});
