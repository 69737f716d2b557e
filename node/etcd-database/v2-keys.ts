/** Finds the keys that users have written with the v2 API of etcd 3.5 and earlier. Quorate has no such keys. */
import { Fields } from "./fields.ts";

/** Field numbers of a request of the v2 API. In a request of the v3 API, field 2 is never set. */
export const V2_REQUEST = {
  method: 2,
  path: 3,
  isDirectory: 5,
  previousValue: 6,
  previousIndex: 7,
  isRecursive: 12,
} as const;

/** etcd keeps facts about its members below /0, and users' keys below /1. */
const USERS = "/1";
const WRITES: readonly string[] = ["PUT", "POST", "DELETE"];

/** Returns the request in an entry's data if it writes or deletes a user's v2 key, and null otherwise. */
export function v2WriteOf(data: Uint8Array): Fields | null {
  const request = new Fields(data);
  const isWrite = WRITES.includes(request.text(V2_REQUEST.method));
  return isWrite && request.text(V2_REQUEST.path).startsWith(`${USERS}/`) ? request : null;
}

/**
 * Returns the users' v2 keys. `paths` has the paths of all values in a snapshot, and `later` has the data of the entries after
 * the snapshot. The result never lacks a key. It may have extra keys: those that have expired, and those whose existence depends
 * on a conditional write.
 */
export function v2KeysOf(paths: Iterable<string>, later: readonly Uint8Array[]): string[] {
  const keys = new Set([...paths].filter((path) => path.startsWith(`${USERS}/`)));
  for (const request of later.map(v2WriteOf)) {
    if (request === null) continue;
    const path = request.text(V2_REQUEST.path);
    const method = request.text(V2_REQUEST.method);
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
  return Array.from(keys, (key) => key.slice(USERS.length)).toSorted();
}
