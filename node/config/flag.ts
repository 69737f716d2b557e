/** Declares the properties that a member's flag has beside its value. The flags themselves are in `flags.ts`. */
import { QuorateError } from "../../src/base/errors.ts";
import type { Flag } from "../../src/process/flag.ts";

export interface MemberFlag<Value = unknown, Field = string | undefined> extends Flag<Value> {
  readonly isOwned: boolean;
  /** The field of `Config` that has the value. Without one, a reader in this folder combines the flag with others. */
  readonly field: Field;
}

/** The operator sets this flag itself, or it would break the operator's assumptions. `server.extraArgs` must not contain it. */
export const owned = rowMaker(true);
/** A cluster on Kubernetes may set this flag in `server.extraArgs`. */
export const free = rowMaker(false);

function rowMaker(isOwned: boolean) {
  return <Value, const Field extends string | undefined = undefined>(
    flag: Flag<Value>,
    field?: Field,
  ): MemberFlag<Value, NoInfer<Field>> => ({ ...flag, isOwned, field: field as Field });
}

/** Throws "configuration". `message` is one line that says what to change. */
export function throwConfigError(message: string): never {
  throw new QuorateError("configuration", message);
}
