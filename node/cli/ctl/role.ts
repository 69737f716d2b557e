/** Implements the `quorate ctl role` commands, which manage roles and their permissions. */
import { bytesOfWord } from "../../../src/base/words.ts";
import type { AuthRoleGetResponse } from "../../../src/api/gen/auth-service.ts";
import { type Permission, PermissionType } from "../../../src/api/gen/auth.ts";
import { Auth } from "../../../src/api/gen/methods.ts";
import { toWireRange, type WireRange } from "../../../src/client/bytes.ts";
import { type Context, command, headerFields, type Shown } from "./context.ts";
import { badArgs } from "./exit.ts";
import { FIELD_FORMATS } from "./globals.ts";
import { quote } from "./go-text.ts";
import { RANGE_FLAGS } from "./kv-requests.ts";
import { bytesOf, toLatin1 } from "./kv-text.ts";
import { rejectExtraArguments } from "./strictness.ts";

const TYPE_NAMES = ["READ", "WRITE", "READWRITE"];
const ROOT = "root";

/** Formats a role and its permissions. */
export function roleText(role: string, answer: AuthRoleGetResponse, isHex: boolean): Shown {
  return {
    message: ["AuthRoleGetResponse", answer],
    simple: () => bytesOf(simpleRole(role, answer.perm)),
    fields: () =>
      headerFields(answer.header, isHex) +
      answer.perm
        .map(
          ({ permType, key, rangeEnd }) =>
            `"PermType" :  ${TYPE_NAMES[permType] ?? permType}\n"Key" : ${quote(key)}\n"RangeEnd" : ${quote(rangeEnd)}\n`,
        )
        .join(""),
  };
}

/** Formats a role as etcdctl does. Keys need not be UTF-8, so the result is latin1 text, with one character for each byte. */
function simpleRole(role: string, permissions: readonly Permission[]): string {
  const begin = toLatin1(`Role ${role}\n`);
  if (role === ROOT && permissions.length === 0)
    return `${begin}KV Read:\n\t[, <open ended>\nKV Write:\n\t[, <open ended>\n`;
  const granted = (type: number): string =>
    permissions
      .filter(({ permType }) => permType === type || permType === PermissionType.readwrite)
      .map((permission) => `\t${rangeText(permission)}\n`)
      .join("");
  const [read, write] = [granted(PermissionType.read), granted(PermissionType.write)];
  return `${begin}KV Read:\n${read}KV Write:\n${write}`;
}

function rangeText({ key, rangeEnd }: Permission): string {
  const [from, end] = [key, rangeEnd].map((bytes) => Buffer.from(bytes).toString("latin1"));
  // In etcd's API, an empty range end means a single key, and a zero byte means all keys from `key` on.
  if (rangeEnd.length === 0) return from ?? "";
  const range = end === "\0" ? `[${from}, <open ended>` : `[${from}, ${end})`;
  const isPrefix =
    key.length > 0 && Buffer.from(toWireRange({ prefix: key }).rangeEnd).equals(rangeEnd);
  return isPrefix ? `${range} (prefix ${from})` : range;
}

/** Returns the key range of a permission. `args` holds the key and an optional range end. */
function permissionRange(ctl: Context<typeof RANGE_FLAGS>, args: readonly string[]): WireRange {
  const [key = "", end] = args;
  const [isPrefix, isFrom] = [ctl.flags.prefix, ctl.flags["from-key"]];
  const hasKeyAndEnd = key !== "" && end !== undefined;
  // With both flags and a range end, the error is about the range end.
  if (isPrefix && isFrom && !hasKeyAndEnd)
    throw badArgs("--from-key and --prefix flags are mutually exclusive");
  if (hasKeyAndEnd) {
    if (isPrefix) throw badArgs("unexpected endkey argument with --prefix flag");
    if (isFrom) throw badArgs("unexpected endkey argument with --from-key flag");
  }
  if (isPrefix) return toWireRange({ prefix: bytesOfWord(key) });
  if (isFrom) return toWireRange({ from: bytesOfWord(key) });
  // An empty key is sent as a single zero byte.
  if (key === "") return { key: new Uint8Array(1), rangeEnd: new Uint8Array(0) };
  return { key: bytesOfWord(key), rangeEnd: bytesOfWord(end ?? "") };
}

function revokedText(role: string, key: string, { rangeEnd }: WireRange): string {
  const from = toLatin1(`${key}`);
  const suffix = toLatin1(` is revoked from role ${role}\n`);
  const end = Buffer.from(rangeEnd).toString("latin1");
  if (end === "") return `Permission of key ${from}${suffix}`;
  if (end === "\0") return `Permission of range [${from}, <open ended>${suffix}`;
  return `Permission of range [${from}, ${end})${suffix}`;
}

export const ROLE_COMMANDS = [
  command({
    words: "role add",
    usage: "ROLE",
    help: "adds a role",
    formats: FIELD_FORMATS,
    misuse: "role add command requires role name as its argument",
    async run(ctl, [name]) {
      const answer = await (await ctl.client()).call(Auth.roleAdd, { name }, "write");
      ctl.show({
        message: ["AuthRoleAddResponse", answer],
        simple: () => `Role ${name} created\n`,
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
  command({
    words: "role delete",
    usage: "ROLE",
    help: "deletes a role",
    formats: FIELD_FORMATS,
    misuse: "role delete command requires role name as its argument",
    async run(ctl, [role]) {
      const answer = await (await ctl.client()).call(Auth.roleDelete, { role }, "write");
      ctl.show({
        message: ["AuthRoleDeleteResponse", answer],
        simple: () => `Role ${role} deleted\n`,
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
  command({
    words: "role get",
    usage: "ROLE",
    help: "prints the permissions of a role",
    formats: FIELD_FORMATS,
    misuse: "role get command requires role name as its argument",
    async run(ctl, [role]) {
      const answer = await (await ctl.client()).call(Auth.roleGet, { role }, "read");
      ctl.show(roleText(role, answer, ctl.isHex));
    },
  }),
  command({
    words: "role list",
    help: "lists the roles",
    formats: FIELD_FORMATS,
    misuse: "role list command requires no arguments",
    async run(ctl) {
      const answer = await (await ctl.client()).call(Auth.roleList, {}, "read");
      ctl.show({
        message: ["AuthRoleListResponse", answer],
        simple: () => answer.roles.map((role) => `${role}\n`).join(""),
        fields: () => {
          const roles = answer.roles.map((role) => ` ${quote(role)}`).join("");
          return `${headerFields(answer.header, ctl.isHex)}"Roles" :${roles}\n`;
        },
      });
    },
  }),
  command({
    words: "role grant-permission",
    usage: "ROLE read|write|readwrite KEY [END]",
    bytesFrom: 2,
    help: "grants a role a permission on a key or a range",
    flags: RANGE_FLAGS,
    formats: FIELD_FORMATS,
    async run(ctl) {
      const [name, type, ...range] = ctl.args;
      if (name === undefined || type === undefined || range.length === 0) {
        throw badArgs(
          "role grant command requires role name, permission type, and key [endkey] as its argument",
        );
      }
      const permType = TYPE_NAMES.indexOf(type.toUpperCase());
      if (permType < 0) throw badArgs(`invalid permission type: ${type}`);
      // An empty key is sent without its range end.
      if (range[0] === "")
        rejectExtraArguments("role grant-permission with an empty key", ctl.args, 3);
      const request = { name, perm: { permType, ...permissionRange(ctl, range) } };
      const answer = await (await ctl.client()).call(Auth.roleGrantPermission, request, "write");
      ctl.show({
        message: ["AuthRoleGrantPermissionResponse", answer],
        simple: () => `Role ${name} updated\n`,
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
  command({
    words: "role revoke-permission",
    usage: "ROLE KEY [END]",
    bytesFrom: 1,
    help: "revokes a permission from a role",
    flags: RANGE_FLAGS,
    formats: FIELD_FORMATS,
    async run(ctl) {
      const [role, key, ...more] = ctl.args;
      if (role === undefined || key === undefined) {
        throw badArgs(
          "role revoke-permission command requires role name and key [endkey] as its argument",
        );
      }
      const range = permissionRange(ctl, [key, ...more]);
      const client = await ctl.client();
      const answer = await client.call(Auth.roleRevokePermission, { role, ...range }, "write");
      ctl.show({
        message: ["AuthRoleRevokePermissionResponse", answer],
        simple: () => bytesOf(revokedText(role, key, range)),
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
];
