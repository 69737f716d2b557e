/** Saves the peer URLs outside the store, so that a member with a damaged store can still reach its peers. */
import { parseHostUrl } from "../../../src/base/urls.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import type { DataDir } from "./data-dir.ts";

/** Returns the saved peer URLs, or an empty list if there is no valid file. */
export function readPeers(dataDir: DataDir): readonly string[] {
  const text = dataDir.readText("PEERS");
  if (text === null) return [];
  return text.split("\n").filter((line) => parseHostUrl(line) !== null);
}

/** Whether the saved member list has no other member. False if the file is missing or damaged. */
export function isAlone(dataDir: DataDir): boolean {
  return dataDir.readText("PEERS") === "\n";
}

/** Returns the peer URLs of all `members` except `self`, one per line. */
export function peersText(members: readonly Member[], self: bigint): string {
  return members
    .filter(({ id }) => id !== self)
    .flatMap(({ peerUrls }) => peerUrls)
    .toSorted()
    .join("\n");
}

/** Saves the result of `peersText`. Always reads the file, and writes it only if its content differs. */
export function savePeers(dataDir: DataDir, members: readonly Member[], self: bigint): void {
  const text = peersText(members, self);
  if (dataDir.readText("PEERS")?.trim() === text) return;
  dataDir.writeText("PEERS", text);
}
