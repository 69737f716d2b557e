/**
 * Finds the place of a key: the two prefixes under which `writers.ts` counts the writes to it. For example:
 * - `/registry/pods/default/web` has the prefix `/registry/pods/`, and the inner prefix `/registry/pods/default/`.
 * - `/app/config` has the prefix `/app/`, and no inner prefix.
 *
 * The place depends only on the key's folder, which is the key up to its last slash. This runs for each write, so it parses and
 * allocates only if it has not seen the folder recently.
 */
import { keyIn } from "../../src/base/bytes.ts";
import { rowPrefix } from "../../src/reports/usage-tally.ts";
import { BY_RESOURCE } from "./usage.ts";

const SLASH = 0x2f;
/** A folder ends at this slash at the latest, as in `/registry/GROUP/RESOURCE/NAMESPACE/`. */
const SLASHES_MAX = 5;
const FOLDER_BYTES_MAX = 256;
/** The size of the cache of places. It must be a power of two. */
const SLOTS = 1_024;

export interface Place {
  /** The beginning of the key that decides the place, up to a slash. */
  readonly folder: string;
  /** The Kubernetes resource or the first segment, as in the rows of `usage`. Empty for a key without a slash. */
  readonly prefix: string;
  /** The prefix with the namespace or the second segment; empty if the key has none. */
  readonly innerPrefix: string;
}

/** A cache of places. Each folder hashes to one slot, where it replaces the previous folder. */
export class Places {
  readonly #slots = Array.from({ length: SLOTS }, () => placeIn(""));

  /** Returns the place of the key. */
  of(key: Uint8Array): Place {
    const limit = Math.min(key.length, FOLDER_BYTES_MAX);
    let folderEnd = 0;
    let slot = 0;
    // Find the end of the folder. The hash of the bytes up to that end chooses the slot in the cache.
    for (let at = 0, hash = 0, slashes = 0; at < limit; at++) {
      const byte = key[at] as number;
      hash = ((hash << 5) - hash + byte) | 0;
      if (byte !== SLASH) continue;
      folderEnd = at + 1;
      slot = hash & (SLOTS - 1);
      if (++slashes === SLASHES_MAX) break;
    }
    const cached = this.#slots[slot] as Place;
    if (cached.folder.length === folderEnd && startsWith(key, cached.folder)) return cached;
    return (this.#slots[slot] = placeIn(keyIn(key, 0, folderEnd)));
  }
}

function placeIn(folder: string): Place {
  const prefix = rowPrefix(BY_RESOURCE, folder) ?? folder;
  // 0 if no slash follows the prefix.
  const innerEnd = folder.indexOf("/", prefix.length) + 1;
  return { folder, prefix, innerPrefix: folder.slice(0, innerEnd) };
}

function startsWith(key: Uint8Array, folder: string): boolean {
  for (let at = 0; at < folder.length; at++) if (key[at] !== folder.charCodeAt(at)) return false;
  return true;
}
