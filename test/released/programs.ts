/** Runs the programs of this checkout on stored data. */
import { execFileSync } from "node:child_process";
import { commandOf, Member } from "../support/cluster.ts";
import { succeed } from "../support/tools.ts";
import { PATIENT } from "../support/patient.ts";

export const LIFETIME_MS = 600_000;

export interface Place {
  readonly name: string;
  /** The port for clients. */
  readonly port: number;
  readonly peerUrl: string;
  readonly flags: readonly string[];
}

export interface Members {
  readonly endpoints: readonly string[];
  stop(signal?: NodeJS.Signals): Promise<void>;
}

/** Starts members with their data directories in `folder`, and waits until all of them serve. */
export async function startAll(folder: string, places: readonly Place[]): Promise<Members> {
  const members = places.map(({ name, port, peerUrl, flags }) => {
    const member = new Member(name, folder, [port, new URL(peerUrl).host], commandOf("quorate"));
    // Small segments keep the recorded files small: the preallocated rest of each segment contains only zeros.
    member.start(null, "new", [`--wal-segment-bytes=${4 * 1024 * 1024}`, ...flags]);
    return member;
  });
  const stop = async (signal: NodeJS.Signals = "SIGTERM"): Promise<void> => {
    await Promise.all(members.map((member) => member.stop(signal)));
  };
  try {
    await Promise.all(members.map((member) => member.awaitHealthy(PATIENT.timeoutMs)));
  } catch (thrown) {
    await stop();
    throw thrown;
  }
  return { endpoints: places.map(({ port }) => `127.0.0.1:${port}`), stop };
}

export async function quorate(...words: readonly string[]): Promise<string> {
  return await succeed([...commandOf("quorate"), ...words]);
}

/** The hash of the history in a snapshot or in a data directory. */
export async function offlineHash(...source: readonly string[]): Promise<number> {
  return (JSON.parse(await quorate("hashkv", ...source, "-o", "json")) as { hash: number }).hash;
}

export function pack(folder: string, names: readonly string[], file: string): void {
  const flags = ["--sparse", "--owner=0", "--group=0", "--numeric-owner"];
  execFileSync("tar", [...flags, "-czf", file, "-C", folder, ...names]);
}
