/**
 * Creates, updates, and removes the users in a cluster's store for which a QuorateUser exists. Each such user has a role of its
 * own, which holds the permissions from the spec, and may have further roles that already exist.
 */
import type { Auth, Permission } from "../../src/client/auth.ts";
import { PermissionType } from "../../src/client/auth.ts";
import { toWireRange } from "../../src/client/bytes.ts";
import type { StorePermission, StoreUser } from "./port.ts";

/** The prefix of the roles that the operator creates. A person is unlikely to choose such a name by chance. */
const OWN_ROLE_PREFIX = "quorate.io/user/";

/** Returns the name of the role that the operator keeps for a user. The role also marks the user as created by the operator. */
export function roleOf(user: string): string {
  return `${OWN_ROLE_PREFIX}${user}`;
}

/** Returns the name of the user that this role belongs to, or null for a role that the operator has not created. */
export function userOfRole(role: string): string | null {
  return role.startsWith(OWN_ROLE_PREFIX) ? role.slice(OWN_ROLE_PREFIX.length) : null;
}

/**
 * Creates or updates a user. An existing user keeps its password unless `renewsCredential` is true. The permissions of the user's
 * own role are set first, so that a new user gets them together with the role.
 */
export async function setUser(
  auth: Auth,
  user: StoreUser,
  renewsCredential: boolean,
): Promise<void> {
  const { name, ownRole, password } = user;
  const existingRoles = await auth.roles();
  if (!existingRoles.includes(ownRole)) await auth.addRole(ownRole);
  await setPermissions(auth, ownRole, user.permissions);
  const exists = (await auth.users()).includes(name);
  if (!exists) {
    await auth.addUser(name, password);
  } else if (renewsCredential) {
    // A user who logs in only with certificates gets the empty password, which removes the stored hash, so that no password is
    // accepted. The user is not deleted and recreated instead, because that would end the calls of the user's applications.
    await auth.changePassword(name, password ?? "");
  }
  await setRoles(auth, name, [ownRole, ...user.roles]);
}

async function setRoles(auth: Auth, user: string, wanted: readonly string[]): Promise<void> {
  const held = await auth.rolesOf(user);
  for (const role of wanted) if (!held.includes(role)) await auth.grantRole(user, role);
  for (const role of held) if (!wanted.includes(role)) await auth.revokeRole(user, role);
}

async function setPermissions(
  auth: Auth,
  role: string,
  wanted: readonly StorePermission[],
): Promise<void> {
  const heldByRangeId = new Map(
    (await auth.permissionsOf(role)).map((each) => [rangeId(each), each]),
  );
  const wantedRangeIds = new Set<string>();
  for (const { access, range } of wanted) {
    const id = rangeId(toWireRange(range));
    wantedRangeIds.add(id);
    if (heldByRangeId.get(id)?.permType !== PermissionType[access])
      await auth.grantPermission(role, access, range);
  }
  // Old permissions are revoked last, so that a client never loses access that both the old and the new permissions grant.
  for (const [id, { key, rangeEnd }] of heldByRangeId)
    if (!wantedRangeIds.has(id))
      await auth.revokePermission(role, rangeEnd.length === 0 ? key : { from: key, end: rangeEnd });
}

function rangeId({ key, rangeEnd }: Pick<Permission, "key" | "rangeEnd">): string {
  return `${Buffer.from(key).toString("hex")}-${Buffer.from(rangeEnd).toString("hex")}`;
}

export async function removeUser(
  auth: Auth,
  { name, ownRole }: Pick<StoreUser, "name" | "ownRole">,
): Promise<void> {
  if ((await auth.users()).includes(name)) await auth.deleteUser(name);
  if ((await auth.roles()).includes(ownRole)) await auth.deleteRole(ownRole);
}
