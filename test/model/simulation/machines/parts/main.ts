/** The program of a simulated member is the shipped one. */
import { Writable } from "node:stream";
import { machine } from "simulated:machine";
import { setVerifying } from "../../../../../src/base/assert.ts";
import { runOffline } from "../../../../../node/cli/offline/command.ts";
import { COMMAND as RESTORE } from "../../../../../node/cli/offline/snapshot-restore.ts";
import { main as runMember } from "../../../../../node/member-process.ts";

export async function main(flags: readonly string[]): Promise<void> {
  setVerifying(true);
  await runMember(flags);
}

/** `quorate snapshot restore ARGUMENTS`. Resolves with what it prints. */
export async function restoreSnapshot(args: readonly string[]): Promise<string> {
  let printed = "";
  const stdout = new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      printed += chunk.toString();
      done();
    },
  });
  const stderr = new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      machine.log(chunk.toString().trimEnd());
      done();
    },
  });
  const { signal } = new AbortController();
  const { stdin } = process;
  const io = { stdin, stdout, stderr, isTerminal: false, environment: {}, signal };
  await runOffline("snapshot restore", RESTORE, args, io);
  return printed;
}
