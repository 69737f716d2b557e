// @slow
/** Short ranges while other clients read as much from disk as is allowed. */
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { authRoleRevokePermissionRequest } from "../../../../../src/api/gen/auth-service.ts";
import { putRequest, rangeRequest, type RangeResponse } from "../../../../../src/api/gen/kv.ts";
import { Auth, KV } from "../../../../../src/api/gen/methods.ts";
import { ConnectionShare } from "../../../../../src/grpc/connection-share.ts";
import type { Caller } from "../../../../../node/server/rpc/local-call.ts";
import { fillAccount } from "../../../../support/full-account.ts";
import { ANONYMOUS, AuthMember, bearer } from "../../../../support/auth/auth-member.ts";

const KEY = Buffer.from("right/key");
/** The member expects replies of 1 MiB after its start, and reads 8 MiB at a time. */
const READS = 8;

let member: AuthMember;
let firstRevision = 0;

before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync"]);
  for (const value of ["old", "new"]) {
    const request = putRequest({ key: KEY, value: Buffer.from(value) });
    const { header } = await member.ask(ANONYMOUS, KV.put, request);
    firstRevision ||= Number(header?.revision);
  }
  await member.running.member.replica.machine.buffer.drain();
});
after(() => member.stop());

/** Begins as many reads of the caller as are allowed. The returned function ends them. */
function occupy(caller: Caller): () => void {
  const { diskReads } = member.running.member.contexts.kv;
  const { memory } = member.running.member.services;
  const ends = Array.from({ length: READS }, () => diskReads.beginRead(caller, { reserve() {} }));
  assert.equal(new ConnectionShare(memory.diskReads, caller).roomBytes, 0);
  return () => {
    for (const end of ends) end();
  };
}

describe("a short range, while its client reads as much from disk as is allowed", () => {
  let release: () => void;
  beforeEach(() => {
    release = occupy(ANONYMOUS);
  });

  it("is answered at once if its rows are in memory", async () => {
    const requests = [
      rangeRequest({ key: KEY }),
      rangeRequest({ key: KEY, rangeEnd: Buffer.from("right0") }),
      rangeRequest({ key: KEY, revision: firstRevision, countOnly: true }),
    ];
    const answers = Promise.all(requests.map((each) => member.ask(ANONYMOUS, KV.range, each)));
    const late = new Promise<null>((resolve) => setTimeout(resolve, 30_000, null).unref());
    const first = await Promise.race([answers, late]);
    release();
    assert.deepEqual(
      first?.map(({ count }: RangeResponse) => Number(count)),
      [1, 1, 1],
    );
  });

  it("does not return rows for which the permission was revoked while it waited", async () => {
    await member.enableWithUsers();
    const rita = bearer(await member.token("rita", "rita"));
    const releaseOthers = fillAccount(member.running.member.services.memory.diskReads);
    const old = rangeRequest({ key: KEY, revision: firstRevision, serializable: true });
    const answer = member.ask(rita, KV.range, old).then(
      () => "its rows",
      (error: unknown) => String(error),
    );
    const permission = {
      role: "rita",
      key: Buffer.from("right/"),
      rangeEnd: Buffer.from("right0"),
    };
    const revoke = authRoleRevokePermissionRequest(permission);
    await member.ask(await member.asRoot(), Auth.roleRevokePermission, revoke);
    release();
    releaseOthers();
    assert.match(await answer, /revision of auth store is old/);
  });
});
