import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { Bucket } from "../../../../src/backend/buckets.ts";
import "../../../support/seed.ts";
import { openAuth, Records, text } from "./fixture.ts";

it("deleting a role does not visit the users that lack it", (test) => {
  const auth = openAuth(new Records());
  for (let at = 0; at < 1_000; at++) auth.addUser(`user${at}`, text(""), true);
  auth.addRole("r");
  auth.grantRole("user7", "r");
  // Each visit to a user looks it up, or reads its roles.
  const visits = [test.mock.method(Map.prototype, "get").mock];
  for (const name of ["user8", "user9"]) {
    const user = auth.users.get(name);
    assert.ok(user !== null);
    visits.push(test.mock.property(user, "roles").mock);
  }
  auth.deleteRole("r");
  const [lookups, ...others] = visits;
  const count = lookups.callCount();
  test.mock.restoreAll();
  assert.ok(count < 50, `${count} lookups`);
  assert.deepEqual(
    others.map((each) => each.accessCount()),
    [0, 0],
  );
  assert.deepEqual(auth.users.get("user7")?.roles, []);
});

it("deleting a role rewrites exactly the users that have it, in order, after any history", (test) => {
  // UTF-8 and UTF-16 sort the last two differently.
  const user = fc.constantFrom("b", "a", "\u{1F600}", "\uFF5E");
  const role = fc.constantFrom("r", "s", "root");
  const kind = fc.constantFrom(
    ...(["grant", "grant", "grant", "revoke", "password", "deleteUser", "deleteRole"] as const),
    ...(["reopen", "save", "replace"] as const),
  );
  const history = fc.array(fc.tuple(kind, user, role), { minLength: 40, maxLength: 80 });
  fc.assert(
    fc.property(history, (steps) => {
      const records = new Records();
      const rows = () => ({
        auth: records.of(Bucket.auth),
        users: records.of(Bucket.users),
        roles: records.of(Bucket.roles),
      });
      let [auth, saved] = [openAuth(records), rows()];
      for (const [step, name, roleName] of steps) {
        auth.addUser(name, text("hash"), false);
        auth.addRole(roleName);
        if (step === "grant") auth.grantRole(name, roleName);
        if (step === "revoke") auth.revokeRole(name, roleName);
        if (step === "password") auth.changePassword(name, text("other"));
        if (step === "deleteUser") auth.deleteUser(name);
        if (step === "reopen") auth = openAuth(records);
        if (step === "save") saved = rows();
        if (step === "replace") auth.replace(saved);
        if (step !== "deleteRole") continue;
        const rolesOf = (each: string) => auth.users.get(each)?.roles ?? [];
        const holders = auth.users.names().filter((each) => rolesOf(each).includes(roleName));
        const left = holders.map((each) => rolesOf(each).filter((held) => held !== roleName));
        const { mock } = test.mock.method(records, "put");
        assert.equal(auth.deleteRole(roleName), null);
        const written = mock.calls
          .filter(({ arguments: [bucket] }) => bucket === Bucket.users)
          .map(({ arguments: [, key] }) => Buffer.from(key).toString());
        mock.restore();
        assert.deepEqual([written, holders.map(rolesOf)], [holders, left]);
      }
    }),
  );
});
