// @slow
/** Streams and calls that are open while users, roles or permissions change. */
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import type { Unary } from "../../../../../node/server/rpc/row.ts";
import * as cluster from "../../../../../node/server/rpc/handlers/cluster.ts";
import * as kv from "../../../../../node/server/rpc/handlers/kv.ts";
import * as lease from "../../../../../node/server/rpc/handlers/lease.ts";
import { LocalCalls, type Caller } from "../../../../../node/server/rpc/local-call.ts";
import * as maintenance from "../../../../../node/server/rpc/handlers/maintenance.ts";
import type { Principal } from "../../../../../node/server/rpc/access/principal.ts";
import { forwarding } from "../../../../../node/server/rpc/run-on-leader.ts";
import { encodeMemberListRequest } from "../../../../../src/api/gen/cluster.ts";
import {
  deleteRangeRequest,
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  putRequest,
  rangeRequest,
  requestOp,
  txnRequest,
} from "../../../../../src/api/gen/kv.ts";
import { encodeHashKVRequest } from "../../../../../src/api/gen/maintenance.ts";
import { authUserChangePasswordRequest } from "../../../../../src/api/gen/auth-service.ts";
import {
  decodeLeaseKeepAliveResponse,
  encodeLeaseKeepAliveRequest,
  encodeLeaseLeasesRequest,
  encodeLeaseTimeToLiveRequest,
} from "../../../../../src/api/gen/lease.ts";
import { encodeLeaderRequest } from "../../../../../src/api/gen/election.ts";
import {
  Auth,
  Election,
  KV,
  Lease,
  Maintenance,
  Watch,
} from "../../../../../src/api/gen/methods.ts";
import {
  decodeWatchResponse,
  encodeWatchRequest,
  watchCreateRequest,
  watchRequest,
  type WatchCreateRequest,
  type WatchResponse,
} from "../../../../../src/api/gen/watch.ts";
import { until } from "../../../../support/tools.ts";
import {
  ANONYMOUS,
  AuthMember,
  bearer,
  certified,
  onPrefix,
  ROOT_PASSWORD,
} from "../../../../support/auth/auth-member.ts";
import { serveWrite } from "../../../../../node/server/rpc/write/write.ts";

const DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
const INVALID = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
const NO_USER = "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";

let member: AuthMember;
let root: Caller;

before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync"]);
  await member.enableWithUsers();
  root = await member.asRoot();
});
after(() => member.stop());
beforeEach(async () => {
  if (!member.running.member.replica.machine.auth.enabled) {
    await member.ask(ANONYMOUS, Auth.authEnable, {});
  }
  root = await member.asRoot();
});

/** A watch stream with all its responses. */
class Watching {
  readonly responses: WatchResponse[] = [];
  readonly #write: (request: WatchCreateRequest) => void;

  constructor(caller: Caller) {
    const stream = member.local.openStream(caller, Watch.watch.path, {
      onMessage: (message) => this.responses.push(decodeWatchResponse(message)),
      onEnd: () => {},
    });
    this.#write = (request) =>
      stream.write(
        Buffer.from(
          encodeWatchRequest(
            watchRequest({ requestUnion: { kind: "createRequest", value: request } }),
          ),
        ),
      );
  }

  create(prefix: string, end = prefix.replace(/\/$/, "0")): this {
    const range = { key: Buffer.from(prefix), rangeEnd: Buffer.from(end) };
    this.#write(watchCreateRequest(range));
    return this;
  }

  /** A short text for each response. */
  get summary(): string[] {
    return this.responses.map((response) => {
      if (response.canceled) return `${response.watchId} canceled: ${response.cancelReason}`;
      if (response.created) return `${response.watchId} created`;
      return response.events.map(({ kv }) => Buffer.from(kv?.key ?? []).toString()).join();
    });
  }

  async expect(summary: readonly string[]): Promise<void> {
    await until(
      `${summary.join("; ")} arrives`,
      5_000,
      () => this.summary.length >= summary.length,
    ).catch(() => {});
    assert.deepEqual(this.summary, summary);
  }
}

async function put(key: string): Promise<void> {
  await member.ask(root, KV.put, putRequest({ key: Buffer.from(key) }));
}

describe("an open watch", () => {
  it("is canceled when the user loses the permission, while other watches of the stream continue", async () => {
    await member.ask(root, Auth.roleGrantPermission, onPrefix("rita", "more/"));
    const watching = new Watching(bearer(await member.token("rita", "rita")));
    watching.create("right/").create("more/");
    await put("right/1");
    await watching.expect(["0 created", "1 created", "right/1"]);
    const { perm } = onPrefix("rita", "more/");
    await member.ask(root, Auth.roleRevokePermission, {
      role: "rita",
      key: perm?.key ?? Buffer.alloc(0),
      rangeEnd: perm?.rangeEnd ?? Buffer.alloc(0),
    });
    await put("more/1");
    await put("right/2");
    await watching.expect([
      "0 created",
      "1 created",
      "right/1",
      `1 canceled: ${DENIED}`,
      "right/2",
    ]);
  });

  it("is canceled when the user loses the role", async () => {
    const watching = new Watching(bearer(await member.token("rita", "rita"))).create("right/");
    await member.ask(root, Auth.userRevokeRole, { name: "rita", role: "rita" });
    await put("right/1");
    await watching.expect(["0 created", `0 canceled: ${DENIED}`]);
    await member.ask(root, Auth.userGrantRole, { user: "rita", role: "rita" });
  });

  it("is canceled when the password changes, unless it was opened with a certificate", async () => {
    const watching = new Watching(bearer(await member.token("rita", "rita"))).create("right/");
    const certain = new Watching(certified("rita")).create("right/");
    // Later tests log in with the first password again.
    for (const password of ["another", "rita"]) {
      const request = authUserChangePasswordRequest({ name: "rita", password });
      await member.ask(root, Auth.userChangePassword, request);
    }
    await put("right/1");
    await watching.expect(["0 created", `0 canceled: ${INVALID}`]);
    await certain.expect(["0 created", "right/1"]);
  });

  it("continues when its token expires, but creates no more watchers", async () => {
    const watching = new Watching(bearer(await member.token("rita", "rita"))).create("right/");
    await watching.expect(["0 created"]);
    member.advance(301_000);
    root = await member.asRoot();
    await put("right/1");
    watching.create("right/");
    await watching.expect(["0 created", "right/1", `-1 canceled: ${INVALID}`]);
  });

  it("without a user is canceled when authentication is enabled", async () => {
    await member.ask(root, Auth.authDisable, {});
    const nameless = new Watching(ANONYMOUS).create("right/");
    const certain = new Watching(certified("rita")).create("right/").create("wrong/");
    await member.ask(ANONYMOUS, Auth.authEnable, {});
    root = await member.asRoot();
    await put("right/1");
    await nameless.expect(["0 created", `0 canceled: ${NO_USER}`]);
    await certain.expect(["0 created", "1 created", `1 canceled: ${DENIED}`, "right/1"]);
  });

  it("of an open-ended range is rejected unless the user may read all of it", async () => {
    const token = bearer(await member.token("rita", "rita"));
    const open = new Watching(token).create("right/", "\0").create("", "\0");
    await open.expect([`-1 canceled: ${DENIED}`, `-1 canceled: ${DENIED}`]);
  });
});

describe("a stream of lease renewals", () => {
  /** The returned function renews a lease, and resolves with its TTL, or with the reason why the stream has ended. */
  function renewals(caller: Caller): (id: bigint) => Promise<string> {
    let resolveReply: (answer: string) => void = () => {};
    let ended: string | null = null;
    const stream = member.local.openStream(caller, Lease.leaseKeepAlive.path, {
      onMessage: (message) => resolveReply(String(decodeLeaseKeepAliveResponse(message).ttl)),
      onEnd: (_status, text) => {
        ended = text;
        resolveReply(text);
      },
    });
    return (id) =>
      new Promise((resolve) => {
        resolveReply = resolve;
        if (ended === null) stream.write(Buffer.from(encodeLeaseKeepAliveRequest({ id })));
        else resolve(ended);
      });
  }

  it("continues when its token expires, and ends if the user lacks permission on a key of the lease", async () => {
    await member.ask(root, Lease.leaseGrant, { id: 9n, ttl: 1_000_000 });
    const key = Buffer.from("right/leased");
    await member.ask(root, KV.put, putRequest({ key, lease: 9n }));
    const renew = renewals(bearer(await member.token("rita", "rita")));
    assert.equal(await renew(9n), "1000000");
    member.advance(301_000);
    root = await member.asRoot();
    assert.equal(await renew(9n), "1000000", "the token has expired");
    const foreign = Buffer.from("wrong/leased");
    await member.ask(root, KV.put, putRequest({ key: foreign, lease: 9n }));
    assert.equal(await renew(9n), "etcdserver: permission denied");
  });

  it("ends when the user is deleted", async () => {
    const renew = renewals(bearer(await member.token("noah", "noah")));
    assert.equal(
      await renew(404n),
      "0",
      "there is no such lease, and so no key without permission",
    );
    await member.ask(root, Auth.userDelete, { name: "noah" });
    assert.equal(await renew(404n), "etcdserver: invalid auth token");
  });
});

describe("a long-running stream", () => {
  /** Opens a stream as `caller`. Resolves with the status text at its end. */
  function endOf(
    caller: Caller,
    path: string,
    message: Uint8Array,
    onFirst: () => void,
  ): Promise<string> {
    const { promise, resolve } = Promise.withResolvers<string>();
    let first = true;
    const stream = member.local.openStream(caller, path, {
      onMessage: () => {
        if (first) onFirst();
        first = false;
      },
      onEnd: (_status, text) => resolve(text),
    });
    stream.write(Buffer.from(message));
    return promise;
  }

  it("of Observe ends when the user loses the permission", async () => {
    await put("right/poll/1");
    const request = Buffer.from(encodeLeaderRequest({ name: Buffer.from("right/poll") }));
    const caller = bearer(await member.token("rita", "rita"));
    const end = endOf(caller, Election.observe.path, request, () => {
      void member.ask(root, Auth.userRevokeRole, { name: "rita", role: "rita" });
    });
    assert.match(await end, /permission denied/);
    await member.ask(root, Auth.userGrantRole, { user: "rita", role: "rita" });
  });

  it("of Snapshot ends when the user loses the role root", async () => {
    await member.ask(root, Auth.userGrantRole, { user: "walt", role: "root" });
    for (let at = 0; at < 40; at++) {
      const key = Buffer.from(`large/${at}`);
      await member.ask(root, KV.put, putRequest({ key, value: Buffer.alloc(256 * 1024, at) }));
    }
    // The messages are not consumed, so that the snapshot does not end earlier.
    const caller = bearer(await member.token("walt", "walt"));
    const end = endOf(caller, Maintenance.snapshot.path, Buffer.alloc(0), () => {
      void member.ask(root, Auth.userRevokeRole, { name: "walt", role: "root" });
    });
    assert.match(await end, /permission denied/);
  });
});

describe("a call that was authenticated before users or roles changed", () => {
  const key = Buffer.from("right/1");
  const point = rangeRequest({ key });
  const txn = txnRequest({
    success: [requestOp({ request: { kind: "requestRange", value: point } })],
  });
  // Encoders share one buffer.
  const call = (name: string, run: Unary, message: Uint8Array): [string, Unary, Uint8Array] => [
    name,
    run,
    Buffer.from(message),
  ];
  const calls = [
    call("range", kv.range, encodeRangeRequest(point)),
    call("put", serveWrite(kv.put), encodePutRequest(putRequest({ key }))),
    call(
      "delete",
      serveWrite(kv.deleteRange),
      encodeDeleteRangeRequest(deleteRangeRequest({ key })),
    ),
    call("txn", serveWrite(kv.txn), encodeTxnRequest(txn)),
    call("members", cluster.memberList, encodeMemberListRequest({ linearizable: true })),
    call(
      "lease",
      forwarding(lease.timeToLive),
      encodeLeaseTimeToLiveRequest({ id: 9n, keys: true }),
    ),
    call("leases", forwarding(lease.leases), encodeLeaseLeasesRequest({})),
    call("hash", maintenance.hashKv, encodeHashKVRequest({ revision: 0 })),
  ];

  /** Resolves with the reply of the handler to a caller that was authenticated as `who`. */
  function answerTo(run: Unary, message: Uint8Array, who: Principal | null): Promise<Uint8Array> {
    const host = Object.assign({}, ...Object.values(member.running.member.contexts));
    const local = new LocalCalls({
      router: new Map([
        ["/late", { kind: "unary", handle: (call, m) => run(host, call, m, who), onCancel: null }],
      ]),
      observer: null,
      onError: (error) => assert.fail(String(error)),
    });
    return local.unaryBytes(ANONYMOUS, "/late", message, AbortSignal.timeout(5_000));
  }

  for (const [name, run, message] of calls) {
    it(`${name}: succeeds if nothing has changed since, and fails otherwise`, async () => {
      const { revision } = member.running.member.replica.machine.auth;
      const now: Principal = { user: "root", authRevision: revision, own: false, credential: null };
      await answerTo(run, message, now);
      const old = { ...now, authRevision: revision - 1 };
      await assert.rejects(answerTo(run, message, old), /revision of auth store is old/);
      await assert.rejects(answerTo(run, message, null), /user name is empty/);
    });
  }
});

describe("Authenticate", () => {
  it("fails while authentication is off, and for users without a password", async () => {
    await member.ask(root, Auth.authDisable, {});
    await assert.rejects(member.token("rita", "rita"), /authentication is not enabled/);
    const options = { noPassword: true };
    const user = { name: "cert", password: "", hashedPassword: "", options };
    await member.ask(ANONYMOUS, Auth.userAdd, user);
    await member.ask(ANONYMOUS, Auth.authEnable, {});
    await assert.rejects(member.token("cert", ""), /password was given for no password user/);
    await assert.rejects(member.token("rita", "wrong"), /authentication failed, invalid user/);
    await assert.rejects(member.token("nobody", "x"), /authentication failed, invalid user/);
    assert.ok((await member.token("root", ROOT_PASSWORD)).length > 16);
  });

  it("tokens that are not used expire", async () => {
    const { tokens } = member.running.member.replica.machine.auth;
    await member.token("rita", "rita");
    assert.ok(tokens.size > 0);
    member.advance(301_000);
    await until("no token is left", 5_000, () => tokens.size === 0);
  });

  it("accepts users that were added with a hash, and passwords of up to 72 bytes", async () => {
    const hashed =
      await member.running.member.services.authenticator.passwords.hash("made elsewhere");
    const hashedPassword = Buffer.from(hashed).toString("base64");
    const add = (name: string, password: string, hash: string): Promise<unknown> =>
      member.ask(root, Auth.userAdd, { name, password, hashedPassword: hash, options: null });
    await add("moved", "", hashedPassword);
    assert.ok((await member.token("moved", "made elsewhere")).length > 16);
    await assert.rejects(add("bad", "", "no hash"), /password was given for no password user/);
    await assert.rejects(add("long", "x".repeat(73), ""), /password length exceeds 72 bytes/);
    await add("longest", "x".repeat(72), "");
    assert.ok((await member.token("longest", "x".repeat(72))).length > 16);
  });
});
