/** Declares the properties that a member's flag has beside its value. The flags themselves are in `flags.ts`. */
import { QuorateError } from "../../../src/base/errors.ts";
import type { Flag } from "../../../src/process/flag.ts";

export interface MemberFlag<Value = unknown, Field = string | undefined> extends Flag<Value> {
  readonly isOwned: boolean;
  /**
   * The field of `Config` that gets the flag's value. If undefined, other code in this folder combines the flag with other flags.
   */
  readonly field: Field;
}

/**
 * Declares a flag that `server.extraArgs` must not contain, because the operator sets it, or it would break the operator's
 * assumptions.
 */
export const owned = rowMaker(true);
/** Declares a flag that a cluster on Kubernetes may set in `server.extraArgs`. */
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
