/** Permission checks when entries are applied, against the users and roles at that moment. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { command, encodeCommand, type CommandKind } from "../../../../src/api/gen/command.ts";
import { permission } from "../../../../src/api/gen/auth.ts";
import { compare, putRequest, requestOp, txnRequest } from "../../../../src/api/gen/kv.ts";
import type { PutRequest, RequestOpRequest, TxnRequest } from "../../../../src/api/gen/kv.ts";
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import { alarmRequest } from "../../../../src/api/gen/maintenance.ts";
import { Coverage } from "../../../../src/auth/permission.ts";
import { digestOf } from "../../../../src/auth/token.ts";
import { assertDefined } from "../../../../src/base/assert.ts";
import type { Origin } from "../../../../src/state-machine/command.ts";
import {
  deletion,
  MachineFixture,
  op,
  PREFIX,
  text,
} from "../../../support/fixtures/state-machine.ts";

const READ = 0;
const WRITE = 1;

/**
 * Has the user root, and users that are named after their permissions on the keys [a, b). The version is null if the members
 * have not agreed on a cluster version yet, because one of them may have an older build.
 */
async function open(clusterVersion: string | null = "3.7.0"): Promise<MachineFixture> {
  const fixture = await MachineFixture.open();
  if (clusterVersion !== null) fixture.machine.versions.setCluster(clusterVersion);
  const { auth } = fixture.machine;
  auth.addUser("root", text("hash"), false);
  auth.grantRole("root", "root");
  for (const [name, types] of [
    ["reader", [READ]],
    ["writer", [WRITE]],
    ["both", [READ, WRITE]],
    ["none", []],
  ] as const) {
    auth.addUser(name, text("hash"), false);
    for (const permType of types) {
      const role = `${name} ${permType}`;
      auth.addRole(role);
      auth.grantRole(name, role);
      auth.grantPermission(role, permission({ permType, key: text("a"), rangeEnd: text("b") }));
    }
  }
  auth.enable();
  return fixture;
}

/** Applies a command of a user. Returns null if it succeeds. */
function applyAs(
  fixture: MachineFixture,
  who: Partial<Origin> | string,
  kind: CommandKind,
): ApiError | null {
  const { revision } = fixture.machine.auth;
  const origin = typeof who === "string" ? { user: who, authRevision: revision } : who;
  const requestId = (BigInt(PREFIX) << 48n) | BigInt(fixture.nextIndex);
  const bytes = encodeCommand(command({ requestId, ...origin, kind }));
  const index = fixture.applyData(Buffer.from(bytes));
  const reply = assertDefined(fixture.replies.get(index), "the entry was answered");
  return reply.kind === "error" ? reply.error : null;
}

const put = (key: string, more: Partial<PutRequest> = {}): CommandKind => ({
  kind: "put",
  value: putRequest({ key: text(key), ...more }),
});
const txn = (request: Partial<TxnRequest>): CommandKind => ({
  kind: "txn",
  value: txnRequest(request),
});
const within = (request: RequestOpRequest): CommandKind =>
  txn({ failure: [op({ kind: "requestTxn", value: txnRequest({ success: [op(request)] }) })] });

describe("StateMachine: entries while authentication is enabled", () => {
  it("rejects an entry without a user, unless a member proposed it itself", async () => {
    const fixture = await open();
    assert.equal(applyAs(fixture, {}, put("a")), API_ERRORS.userEmpty);
    assert.equal(applyAs(fixture, { own: true }, put("a")), null);
    assert.equal(applyAs(fixture, "nobody", put("a")), API_ERRORS.permissionDenied);
  });

  it("rejects an entry whose user was identified before the last change of users and roles", async () => {
    const fixture = await open();
    const { revision } = fixture.machine.auth;
    assert.equal(applyAs(fixture, { user: "both", authRevision: revision }, put("a")), null);
    fixture.machine.auth.addRole("another");
    const late = applyAs(fixture, { user: "both", authRevision: revision }, put("a"));
    assert.equal(late, API_ERRORS.authOldRevision);
    assert.equal(applyAs(fixture, "both", put("a")), null);
  });

  it("checks write permission, and read permission for returned values", async () => {
    const fixture = await open();
    fixture.machine.auth.disable();
    fixture.put("a", "there");
    fixture.machine.auth.enable();
    const denied = API_ERRORS.permissionDenied;
    const deleting = (key: string, end: string, prevKv: boolean): CommandKind => ({
      kind: "deleteRange",
      value: deletion(key, end, { prevKv }),
    });
    const table: readonly (readonly [CommandKind, who: string])[] = [
      [put("a"), "writer both root"],
      [put("b"), "root"],
      [put("a", { prevKv: true }), "both root"],
      [put("a", { ignoreValue: true }), "writer both root"],
      [put("a", { ignoreLease: true }), "writer both root"],
      [deleting("a1", "a1", false), "writer both root"],
      [deleting("a1", "a0", true), "both root"],
      [deleting("b", "a", false), "root"],
      [deleting("a0", "a1", false), "writer both root"],
      [deleting("a0", "a1", true), "both root"],
      [deleting("a0", "\0", false), "root"],
      [deleting("a0", "b0", false), "root"],
      [txn({ compare: [compare({ key: text("a") })] }), "reader both root"],
      [txn({ compare: [compare({ key: text("a"), rangeEnd: text("\0") })] }), "root"],
      [within({ kind: "requestPut", value: putRequest({ key: text("a") }) }), "writer both root"],
      [within({ kind: "requestPut", value: putRequest({ key: text("b") }) }), "root"],
      [
        within({ kind: "requestPut", value: putRequest({ key: text("a"), prevKv: true }) }),
        "both root",
      ],
      [
        within({ kind: "requestDeleteRange", value: deletion("a0", "a1", { prevKv: true }) }),
        "both root",
      ],
    ];
    for (const [at, [kind, allowed]] of table.entries()) {
      for (const who of ["none", "reader", "writer", "both", "root"]) {
        const wanted = allowed.split(" ").includes(who) ? null : denied;
        assert.equal(applyAs(fixture, who, kind), wanted, `row ${at}, ${who}`);
      }
    }
  });

  it("applies the rules of older builds until all members support 3.7", async () => {
    const keeping = put("a", { ignoreValue: true });
    const empty: CommandKind = { kind: "deleteRange", value: deletion("a1", "a1") };
    for (const version of [null, "3.6.0"]) {
      const fixture = await open(version);
      assert.equal(applyAs(fixture, "root", put("a")), null);
      assert.equal(applyAs(fixture, "writer", keeping), API_ERRORS.permissionDenied);
      assert.equal(applyAs(fixture, "writer", empty), API_ERRORS.permissionDenied);
      fixture.machine.versions.setCluster("3.7.0");
      assert.equal(applyAs(fixture, "writer", keeping), null);
      assert.equal(applyAs(fixture, "writer", empty), null);
    }
  });

  it("applies nothing of a rejected transaction", async () => {
    const fixture = await open();
    const value = putRequest({ key: text("a1") });
    const other = putRequest({ key: text("z") });
    const both = txn({
      success: [
        requestOp({ request: { kind: "requestPut", value } }),
        requestOp({ request: { kind: "requestPut", value: other } }),
      ],
    });
    const { revision } = fixture.machine.store;
    assert.equal(applyAs(fixture, "both", both), API_ERRORS.permissionDenied);
    assert.equal(fixture.machine.store.revision, revision);
    assert.deepEqual(await fixture.live(), []);
  });

  it("lets a user revoke a lease only with write permission on all of its keys", async () => {
    const fixture = await open();
    assert.equal(
      applyAs(fixture, "none", { kind: "leaseGrant", value: { id: 7n, ttl: 60 } }),
      null,
    );
    assert.equal(applyAs(fixture, "writer", put("a", { lease: 7n })), null);
    const revoke: CommandKind = { kind: "leaseRevoke", value: { id: 7n } };
    assert.equal(applyAs(fixture, "reader", revoke), API_ERRORS.permissionDenied);
    assert.equal(applyAs(fixture, "root", put("z", { lease: 7n })), null);
    assert.equal(applyAs(fixture, "writer", revoke), API_ERRORS.permissionDenied);
    assert.equal(applyAs(fixture, "writer", put("a2", { lease: 7n })), API_ERRORS.permissionDenied);
    const inTxn = within({
      kind: "requestPut",
      value: putRequest({ key: text("a2"), lease: 7n }),
    });
    assert.equal(applyAs(fixture, "writer", inTxn), API_ERRORS.permissionDenied);
    assert.equal(applyAs(fixture, "root", revoke), null);
    assert.equal(applyAs(fixture, "writer", revoke), API_ERRORS.leaseNotFound);
  });

  it("lets only root send cluster-wide requests", async () => {
    const fixture = await open();
    const compaction: CommandKind = { kind: "compaction", value: { revision: 1, physical: false } };
    const raise: CommandKind = { kind: "alarm", value: alarmRequest({ action: 1, alarm: 1 }) };
    const show: CommandKind = { kind: "alarm", value: alarmRequest({ action: 0 }) };
    const addRole: CommandKind = { kind: "authRoleAdd", value: { name: "r" } };
    const disable: CommandKind = { kind: "authDisable", value: {} };
    assert.equal(applyAs(fixture, "none", show), null);
    for (const kind of [compaction, raise, addRole, disable]) {
      assert.equal(applyAs(fixture, "both", kind), API_ERRORS.permissionDenied, kind.kind);
    }
    for (const kind of [addRole, disable]) assert.equal(applyAs(fixture, "root", kind), null);
    assert.equal(fixture.machine.auth.enabled, false);
    assert.equal(fixture.authChanged, 2, "both changes were reported");
  });

  it("accepts a token only if users have not changed since the password was checked", async () => {
    const fixture = await open();
    const { auth } = fixture.machine;
    const { revision } = auth;
    const grant: CommandKind = {
      kind: "authenticate",
      value: { name: "both", digest: digestOf("letters") },
    };
    const checked = { own: true, authRevision: revision };
    assert.equal(applyAs(fixture, checked, grant), null);
    const parts = { digest: digestOf("letters"), index: fixture.machine.appliedIndex };
    assert.equal(auth.tokens.use(parts, 0, 1_000), "both");
    auth.changePassword("both", text("other"));
    assert.equal(auth.tokens.use(parts, 0, 1_000), null);
    assert.equal(applyAs(fixture, checked, grant), API_ERRORS.authOldRevision);
    auth.deleteUser("both");
    const now = { own: true, authRevision: auth.revision };
    assert.equal(applyAs(fixture, now, grant), API_ERRORS.authFailed);
    auth.disable();
    assert.equal(applyAs(fixture, now, grant), API_ERRORS.authNotEnabled);
  });

  it("has the same users and roles after a crash", async () => {
    const fixture = await open();
    fixture.applyData(new Uint8Array());
    await fixture.machine.buffer.drain();
    await fixture.machine.buffer.flush();
    const again = await fixture.crashed(0);
    assert.equal(again.machine.auth.enabled, true);
    assert.equal(again.machine.auth.revision, fixture.machine.auth.revision);
    assert.equal(applyAs(again, "writer", put("a")), null);
    assert.equal(applyAs(again, "reader", put("a")), API_ERRORS.permissionDenied);
  });
});

describe("a put with a lease that has many keys", () => {
  const leasedPut = (key: string): CommandKind => ({
    kind: "put",
    value: putRequest({ key: text(key), lease: 1n }),
  });

  /** The user `writer` may also write the keys [c, d). */
  async function withLease(): Promise<MachineFixture> {
    const fixture = await open();
    const second = permission({ permType: WRITE, key: text("c"), rangeEnd: text("d") });
    fixture.machine.auth.grantPermission(`writer ${WRITE}`, second);
    fixture.machine.lessor.grant(1n, 10, 0);
    return fixture;
  }

  for (const [what, users, prefixes] of [
    ["two users share a prefix", ["writer", "both"], "aa"],
    ["a user has two prefixes", ["writer", "writer"], "ac"],
  ] as const)
    it(`does not check each of them if ${what}`, async ({ mock }) => {
      const fixture = await withLease();
      const spies = (["has", "covers"] as const).map((name) =>
        mock.method(Coverage.prototype, name),
      );
      for (let at = 0; at < 100; at++)
        assert.equal(
          applyAs(fixture, users[at % 2] ?? "", leasedPut(`${prefixes[at % 2]}${at}`)),
          null,
        );
      const lookups = spies.reduce((sum, spy) => sum + spy.mock.callCount(), 0);
      assert.ok(lookups < 400, `${lookups} lookups`);
    });

  it("is denied exactly while the lease has a key that the user may not write", async () => {
    const fixture = await withLease();
    for (const own of ["a1", "a2", "c1"]) {
      for (const foreign of ["0", "b", "d"]) {
        assert.equal(applyAs(fixture, "writer", leasedPut(own)), null);
        applyAs(fixture, "root", leasedPut(foreign));
        assert.equal(applyAs(fixture, "writer", leasedPut(own)), API_ERRORS.permissionDenied);
        applyAs(fixture, "root", { kind: "deleteRange", value: deletion(foreign) });
      }
    }
    assert.equal(applyAs(fixture, "writer", leasedPut("a1")), null);
    assert.equal(applyAs(fixture, "both", leasedPut("a1")), API_ERRORS.permissionDenied);
  });

  it("leaves a key that it rewrites in its place", async () => {
    const fixture = await withLease();
    for (const key of ["a1", "a2", "a1"]) applyAs(fixture, "writer", leasedPut(key));
    assert.deepEqual([...(fixture.machine.lessor.find(1n)?.keys() ?? [])], ["a1", "a2"]);
  });
});
