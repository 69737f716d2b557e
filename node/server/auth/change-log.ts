/**
 * Logs who changed a user, a role, or the state of authentication. Every member logs each change when it applies the entry, so
 * the record survives the loss of the member that received the call. Passwords and their hashes never appear.
 */
import { isUtf8 } from "node:buffer";
import type { Command, CommandKind } from "../../../src/api/gen/command.ts";
import type { Logger } from "../../../src/base/ports.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";

/** By the number of `PermissionType`, as `role grant-permission` takes them. */
const PERMISSION_NAMES: readonly string[] = ["read", "write", "readwrite"];
/** A longer key is cut, because a key can be as large as a request. */
const KEY_BYTES_MAX = 1_024;

/**
 * Returns the function to call while `machine` applies an entry that may change users or roles. `isReplay` tells whether the
 * member may have applied that entry before its start. Such a line is marked and not left out, since a crash may have lost it.
 */
export function authChangeLog(
  logger: Logger,
  machine: StateMachine,
  isReplay: (index: number) => boolean,
): (command: Command | null) => void {
  const { auth } = machine;
  let { enabled, revision } = auth;
  return (command) => {
    // Some commands succeed without an effect, such as granting a role that the user has.
    if (command !== null && auth.enabled === enabled && auth.revision === revision) return;
    ({ enabled, revision } = auth);
    const index = machine.appliedIndex + 1;
    const fields = {
      ...(command?.kind == null ? { change: "copy from etcd" } : describe(command.kind)),
      caller: command?.user ?? "",
      authRevision: revision,
      index,
      ...(machine.following.isActive && { followed: true }),
      ...(isReplay(index) && { replayed: true }),
    };
    logger.info(fields, "changed access");
  };
}

/** Names the change like the command of `quorate ctl` that makes it. */
function describe(kind: CommandKind): object {
  switch (kind.kind) {
    case "authEnable":
      return { change: "auth enable" };
    case "authDisable":
      return { change: "auth disable" };
    case "authUserAdd":
      return { change: "user add", user: kind.value.name };
    case "authUserDelete":
      return { change: "user delete", user: kind.value.name };
    case "authUserChangePassword":
      return { change: "user passwd", user: kind.value.name };
    case "authUserGrantRole":
      return { change: "user grant-role", user: kind.value.user, role: kind.value.role };
    case "authUserRevokeRole":
      return { change: "user revoke-role", user: kind.value.name, role: kind.value.role };
    case "authRoleAdd":
      return { change: "role add", role: kind.value.name };
    case "authRoleDelete":
      return { change: "role delete", role: kind.value.role };
    case "authRoleGrantPermission": {
      const { name: role, perm } = kind.value;
      const permission = perm && (PERMISSION_NAMES[perm.permType] ?? String(perm.permType));
      return { change: "role grant-permission", role, permission, ...(perm && rangeFields(perm)) };
    }
    case "authRoleRevokePermission":
      return {
        change: "role revoke-permission",
        role: kind.value.role,
        ...rangeFields(kind.value),
      };
    default:
      return { change: kind.kind };
  }
}

function rangeFields({ key, rangeEnd }: Record<"key" | "rangeEnd", Uint8Array>): object {
  return { ...keyField("key", key), ...(rangeEnd.length > 0 && keyField("rangeEnd", rangeEnd)) };
}

/** A key that is not UTF-8 goes into a field of its own, so that no two keys look the same unless they are cut. */
function keyField(name: string, key: Uint8Array): object {
  const shown = Buffer.from(key.subarray(0, KEY_BYTES_MAX));
  return {
    ...(isUtf8(key) ? { [name]: shown.toString() } : { [`${name}Hex`]: shown.toString("hex") }),
    ...(key.length > shown.length && { [`${name}Bytes`]: key.length }),
  };
}
