/**
 * What a Watch stream of etcd's grpc-proxy needs. The proxy carries the watchers of all its clients on one stream, with the token
 * of the first. It checks a client's own permission only when the watch begins. It passes on no error of the stream, no rejection
 * of a watcher, and no cancellation unless that has a compact revision.
 */
import { isDeepStrictEqual } from "node:util";
import type { WatchCreateRequest } from "../../../../src/api/gen/watch.ts";
import type { Auth } from "../../../../src/auth/auth.ts";
import type { Grants } from "../../../../src/auth/permission.ts";
import type { ServerCall } from "../../../../src/grpc/service.ts";
import { mayBeProxy } from "../routing/client-kind.ts";

/**
 * Whether the proxy has asked for the watcher. It always sets these two options. Any other client that looks the same gets
 * "compacted" in place of another error, and lists its keys again.
 */
export function isFromProxy(
  call: ServerCall,
  { prevKv, progressNotify }: Pick<WatchCreateRequest, "prevKv" | "progressNotify">,
): boolean {
  return prevKv && progressNotify && mayBeProxy(call);
}

/** A user whose access has changed. `after` is null if the user's logins have ended, which ends all its watchers. */
export interface AccessChange {
  readonly before: Grants;
  readonly after: Grants | null;
}

interface KnownUser {
  readonly password: Uint8Array;
  /** What `grants` was merged from. Unlike the grants, it can be compared. */
  readonly roles: readonly unknown[];
  readonly grants: Grants;
}

/** Remembers what each user could read, because any of them may be behind the proxy. */
export class PossibleWatchers {
  #users: ReadonlyMap<string, KnownUser>;

  constructor(auth: Auth) {
    this.#users = usersOf(auth);
  }

  /** Returns the changes since the last call. */
  takeChanges(auth: Auth): AccessChange[] {
    const known = this.#users;
    this.#users = usersOf(auth);
    return [...known].flatMap(([name, old]): AccessChange[] => {
      const now = this.#users.get(name);
      if (now === undefined || Buffer.compare(now.password, old.password) !== 0)
        return [{ before: old.grants, after: null }];
      return isDeepStrictEqual(now.roles, old.roles)
        ? []
        : [{ before: old.grants, after: now.grants }];
    });
  }
}

function usersOf(auth: Auth): Map<string, KnownUser> {
  const users = new Map<string, KnownUser>();
  for (const name of auth.users.names()) {
    const [user, grants] = [auth.users.get(name), auth.grantsOf(name)];
    if (user === null || grants === null) continue;
    const roles = user.roles.map((role) => auth.roles.get(role) ?? role);
    users.set(name, { password: user.password, roles, grants });
  }
  return users;
}
