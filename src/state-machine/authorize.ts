/**
 * Checks permissions for a whole request: all branches of a transaction and of nested ones, the compared keys, the previous
 * values that it returns, and the keys that are attached to its leases.
 *
 * The check runs before a request is proposed or read, and again when its entry is applied.
 */
import type { Auth, AuthErrorName } from "../auth/auth.ts";
import { toInterval, type Coverage, type Grants } from "../auth/permission.ts";
import { API_ERRORS, type ApiError } from "../api/api-errors.ts";
import type { CommandKind } from "../api/gen/command.ts";
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../api/gen/kv.ts";
import { AlarmAction } from "../api/gen/maintenance.ts";
import { EMPTY, toKey } from "../base/bytes.ts";
import { NO_LEASE, type Lessor } from "../lease/lessor.ts";
import type { Rules } from "./versions.ts";

/** The user that sends a request. */
export interface AuthInfo {
  /** Empty if the request names no user. The name in a certificate need not be that of a user. */
  readonly user: string;
  /** The revision of the auth store when the sender was identified; 0 if it was not. */
  readonly authRevision: number;
}

/** A request that names keys. */
export type KeyRequest =
  | { readonly kind: "range"; readonly value: RangeRequest }
  | { readonly kind: "put"; readonly value: PutRequest }
  | { readonly kind: "deleteRange"; readonly value: DeleteRangeRequest }
  | { readonly kind: "txn"; readonly value: TxnRequest }
  /** An empty `key` stands for the first possible key. */
  | { readonly kind: "watch"; readonly value: Pick<RangeRequest, "key" | "rangeEnd"> }
  /** Revoking or renewing a lease needs write permission on its keys. */
  | { readonly kind: "leaseWrite"; readonly id: bigint }
  /** Listing the keys of a lease needs read permission on them. */
  | { readonly kind: "leaseRead"; readonly id: bigint };

/** What a request needs while authentication is on. */
export interface Permission<Request> {
  /** For docs/reference/permissions.md. */
  readonly needs: string;
  /** Any user, the role root, or a function that returns null if the request is permitted. */
  readonly check:
    | "user"
    | "root"
    | ((authorizer: Authorizer, info: AuthInfo, request: Request) => ApiError | null);
}

const ANY_USER = { needs: "any user", check: "user" } as const;
export const ROOT_ONLY = { needs: "role `root`", check: "root" } as const;

export type CommandName = CommandKind["kind"];
export type CommandValue<Name extends CommandName> = Extract<CommandKind, { kind: Name }>["value"];

/**
 * The permissions that commands need. Unlisted commands need the role root. A check that was released must never change, because
 * members of different releases would then apply the same entry differently.
 */
const ENTRY_PERMISSIONS: { readonly [Name in CommandName]?: Permission<CommandValue<Name>> } = {
  put: {
    needs:
      "`write` on the key, `read` too with `prev_kv`; with a lease, `write` on all keys attached to it",
    check: (authorizer, info, value) => authorizer.checkKeys(info, { kind: "put", value }),
  },
  deleteRange: {
    needs: "`write` on every key of the range, `read` too with `prev_kv`",
    check: (authorizer, info, value) => authorizer.checkKeys(info, { kind: "deleteRange", value }),
  },
  txn: {
    needs:
      "`read` on every key compared, and what each operation needs by itself: those of both branches, and of nested transactions",
    check: (authorizer, info, value) => authorizer.checkKeys(info, { kind: "txn", value }),
  },
  leaseGrant: ANY_USER,
  leaseRevoke: {
    needs: "any user, with `write` on all keys attached to the lease",
    check: (authorizer, info, { id }) => authorizer.checkKeys(info, { kind: "leaseWrite", id }),
  },
  alarm: {
    needs: "any user to list alarms, role `root` to raise or disarm them",
    check: (authorizer, info, { action }) =>
      action === AlarmAction.get ? authorizer.checkUser(info) : authorizer.checkRoot(info),
  },
};

/**
 * Returns the permission that a command needs. It is checked before the command is proposed, and again when its entry is applied.
 * Pass the command's `value` to its `check`.
 */
export function entryPermission(name: CommandName): Permission<unknown> {
  return (ENTRY_PERMISSIONS[name] ?? ROOT_ONLY) as Permission<unknown>;
}

const FIRST_KEY = Buffer.from([0]);

/**
 * Checks permissions. All methods return null if the request is permitted, and may only be used while authentication is enabled.
 *
 * A few checks differ between etcd 3.6 and 3.7. `Rules` says which of the two applies, which depends on the cluster version.
 */
export class Authorizer {
  readonly #auth: Auth;
  readonly #lessor: Lessor;
  readonly #rules: Rules;

  constructor(auth: Auth, lessor: Lessor, rules: Rules) {
    this.#auth = auth;
    this.#lessor = lessor;
    this.#rules = rules;
  }

  checkKeys(info: AuthInfo, request: KeyRequest): ApiError | null {
    const error = this.checkUser(info);
    if (error !== null) return error;
    const grants = this.#auth.grantsOf(info.user);
    if (grants === null) return API_ERRORS.permissionDenied;
    return grants.root || this.#allows(grants, request) ? null : API_ERRORS.permissionDenied;
  }

  /** Checks a lease call that proposes no entry. For such a call, a lease without keys needs no permission, and so no user. */
  checkLease(info: AuthInfo, kind: "leaseRead" | "leaseWrite", id: bigint): ApiError | null {
    return (this.#lessor.find(id)?.keyCount ?? 0) === 0 ? null : this.checkKeys(info, { kind, id });
  }

  /** For requests that need the role root. */
  checkRoot(info: AuthInfo): ApiError | null {
    return toApiError(this.#auth.rootError(info.user));
  }

  /** For requests that any user may send. */
  checkUser(info: AuthInfo): ApiError | null {
    // An empty user with an auth revision is a client whose certificate has no name. As in etcd, it gets the same error as a
    // certificate with an unknown name. Health checks rely on that error.
    if (info.user === "")
      return info.authRevision === 0 ? API_ERRORS.userEmpty : API_ERRORS.permissionDenied;
    if (info.authRevision < this.#auth.revision) return API_ERRORS.authOldRevision;
    return this.#auth.users.get(info.user) === null ? API_ERRORS.permissionDenied : null;
  }

  /** For requests that need this role, or the role root. */
  checkRole(info: AuthInfo, role: string): ApiError | null {
    return this.#auth.users.get(info.user)?.roles.includes(role) ? null : this.checkRoot(info);
  }

  /** For the entry of a client's request, when it is applied. */
  checkEntry(info: AuthInfo, { kind, value }: CommandKind): ApiError | null {
    const { check } = entryPermission(kind);
    if (typeof check === "function") return check(this, info, value);
    return check === "user" ? this.checkUser(info) : this.checkRoot(info);
  }

  #allows(grants: Grants, request: KeyRequest): boolean {
    switch (request.kind) {
      case "range":
        return this.#mayRead(grants, request.value);
      case "watch": {
        const { key, rangeEnd } = request.value;
        return this.#mayRead(grants, { key: key.length === 0 ? FIRST_KEY : key, rangeEnd });
      }
      case "put":
        return this.#allowsPut(grants, request.value);
      case "deleteRange":
        return this.#allowsDelete(grants, request.value);
      case "txn":
        return this.#allowsTxn(grants, request.value);
      case "leaseWrite":
        return this.#lessor.areKeysIn(request.id, grants.write);
      case "leaseRead":
        return this.#lessor.areKeysIn(request.id, grants.read);
    }
  }

  /**
   * A put needs write permission on its key. In addition:
   * - With `prevKv`, it needs read permission on the key. By the rules of etcd 3.6, so does `ignoreValue` or `ignoreLease`.
   * - With a lease, it needs write permission on all keys of that lease. Revoking a lease needs the same. So without this rule,
   *   a user could attach a key that the lease's owner may not write, and the owner could no longer revoke the lease.
   */
  #allowsPut(grants: Grants, request: PutRequest): boolean {
    const { key, lease, prevKv, ignoreValue, ignoreLease } = request;
    const onlyKey = { key, rangeEnd: EMPTY };
    if (!this.#mayWrite(grants, onlyKey)) return false;
    const ignoreNeedsRead = (ignoreValue || ignoreLease) && !this.#rules.uses37Rules;
    if ((prevKv || ignoreNeedsRead) && !this.#mayRead(grants, onlyKey)) return false;
    return lease === NO_LEASE || this.#allows(grants, { kind: "leaseWrite", id: lease });
  }

  #allowsTxn(grants: Grants, { compare, success, failure }: TxnRequest): boolean {
    return (
      compare.every((each) => this.#mayRead(grants, each)) &&
      success.every((each) => this.#allowsOp(grants, each)) &&
      failure.every((each) => this.#allowsOp(grants, each))
    );
  }

  #allowsOp(grants: Grants, { request }: RequestOp): boolean {
    switch (request?.kind) {
      case "requestRange":
        return this.#mayRead(grants, request.value);
      case "requestPut":
        return this.#allowsPut(grants, request.value);
      case "requestDeleteRange":
        return this.#allowsDelete(grants, request.value);
      case "requestTxn":
        return this.#allowsTxn(grants, request.value);
      default:
        return true; // an empty operation, which validation rejects
    }
  }

  #allowsDelete(grants: Grants, request: DeleteRangeRequest): boolean {
    return this.#mayWrite(grants, request) && (!request.prevKv || this.#mayRead(grants, request));
  }

  #mayRead(grants: Grants, range: KeyRange): boolean {
    return this.#covers(grants.read, range);
  }

  #mayWrite(grants: Grants, range: KeyRange): boolean {
    return this.#covers(grants.write, range);
  }

  /**
   * Whether the permissions cover a range. A range is empty if it ends where it begins, or before. For an empty range, the rules
   * of etcd 3.7 check only its start key. The rules of 3.6 reject the request, as stored entries of that version expect.
   */
  #covers(coverage: Coverage, { key, rangeEnd }: KeyRange): boolean {
    if (rangeEnd.length === 0) return coverage.has(toKey(key));
    const interval = toInterval(key, rangeEnd);
    const isNonEmpty = interval.end === null || interval.from < interval.end;
    if (isNonEmpty) return coverage.covers(interval);
    return this.#rules.uses37Rules && coverage.has(interval.from);
  }
}

/** A transaction without any key needs no permission, and so no user. */
export function isEmptyTxn({ compare, success, failure }: TxnRequest): boolean {
  return compare.length + success.length + failure.length === 0;
}

export function toApiError(name: AuthErrorName | null): ApiError | null {
  return name === null ? null : API_ERRORS[name];
}

type KeyRange = Pick<Compare, "key" | "rangeEnd">;
