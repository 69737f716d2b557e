/**
 * Finds the keys that users have written with the v2 API of etcd 3.5 and earlier. Quorate does not have that API, so a member
 * adopts an etcd data directory with such keys only if --v2-deprecation allows it to drop them.
 */
import { Fields } from "./fields.ts";

/** The protobuf field numbers of a v2 request. A v3 request never sets field 2, so only a v2 request has a `method`. */
export const V2_REQUEST = {
  method: 2,
  path: 3,
  isDirectory: 5,
  previousValue: 6,
  previousIndex: 7,
  isRecursive: 12,
} as const;

/** etcd keeps facts about its members below /0, and users' keys below /1. */
const USER_KEYS_ROOT = "/1";
const WRITE_METHODS: readonly string[] = ["PUT", "POST", "DELETE"];

/** Returns the request in an entry's data if it writes or deletes a user's v2 key, and null otherwise. */
export function v2WriteOf(data: Uint8Array): Fields | null {
  const request = new Fields(data);
  const isWrite = WRITE_METHODS.includes(request.text(V2_REQUEST.method));
  return isWrite && request.text(V2_REQUEST.path).startsWith(`${USER_KEYS_ROOT}/`) ? request : null;
}

/**
 * Returns the users' v2 keys, by replaying the log's entries on the paths of all values in a snapshot. The result never lacks a
 * key. It may have extra keys: those that have expired, and those whose existence depends on a conditional write.
 */
export function v2KeysOf(
  snapshotPaths: Iterable<string>,
  entriesAfterSnapshot: readonly Uint8Array[],
): string[] {
  const keys = new Set([...snapshotPaths].filter((path) => path.startsWith(`${USER_KEYS_ROOT}/`)));
  for (const request of entriesAfterSnapshot.map(v2WriteOf)) {
    if (request === null) continue;
    const path = request.text(V2_REQUEST.path);
    const method = request.text(V2_REQUEST.method);
    // `id` reads any numeric or boolean field, and returns 0 if it is absent.
    const hasCondition =
      request.text(V2_REQUEST.previousValue) !== "" || request.id(V2_REQUEST.previousIndex) > 0n;
    // A POST creates a key with a new name below the path.
    if (method === "POST") keys.add(`${path}/`);
    else if (method === "PUT" && request.id(V2_REQUEST.isDirectory) === 0n) keys.add(path);
    else if (method === "DELETE" && !hasCondition) {
      keys.delete(path);
      if (request.id(V2_REQUEST.isRecursive) > 0n)
        for (const key of keys) if (key.startsWith(`${path}/`)) keys.delete(key);
    }
  }
  return Array.from(keys, (key) => key.slice(USER_KEYS_ROOT.length)).toSorted();
}
