/** The client library as plain JavaScript calls it, without a compiler. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { inspect } from "node:util";
import { runInNewContext } from "node:vm";
import { rangeRequest } from "../../../src/api/gen/kv.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import * as library from "../../../src/client/client.ts";
import { Cluster, refusingEndpoint } from "../../support/cluster.ts";
import { until } from "../../support/tools.ts";
import { STABLE } from "../../support/members.ts";
import { type Argument, either, given, optional, record } from "./argument-values.ts";
import { withLibrary } from "../../support/library-clients.ts";

const { Client, ClientError, compare, op } = library;

/** Hides the type of a value from the compiler. */
const js = (value: unknown): never => value as never;

let cluster: Cluster;
let client: library.Client;
let endpoint: string;

before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 1, flags: STABLE });
  ({ endpoint } = cluster.member(0));
  client = new Client({ endpoints: [endpoint], timeoutMs: 60_000, attemptTimeoutMs: 60_000 });
});

after(async () => {
  client.close();
  await cluster.stop({ keep: false });
});

const bytes = given("k", 5, 5n, true, undefined, null, { x: 1 }, [1], new ArrayBuffer(1));
const text = given("t", 5, undefined, null, {}, Buffer.from("t"));
const count = given(5, 5n, "", "five", null, undefined, true, {}, -Infinity);
const integer = either(count, given(5, 1.5, 1e30));
const limit = either(count, given(5, 0.5));
const seconds = either(count, given(5, 1e30, Infinity));
const id = given(5n, 5, "", "694d77aa", undefined, null, { id: 5n }, 2n ** 64n);
const flag = optional(given(true, "false", 2, {}));
const callback = given(() => {}, "f", {}, undefined);
const choice = (valid: string): Argument => given(valid, "other", "toString", 1, undefined);
const urls = given(["http://127.0.0.1:1"], "http://127.0.0.1:1", undefined, {});
const name = given("n", undefined, null, {}, true);
const milliseconds = given(5_000, "5000", 5n, {});
const signal = given(new AbortController().signal, new AbortController(), null, 5);
const CALL = { signal, timeoutMs: milliseconds, attemptTimeoutMs: milliseconds };

function options(fields: Readonly<Record<string, Argument>>, ...unknown: string[]): Argument {
  const all = Object.entries(fields).map(([key, field]) => [key, optional(field)] as const);
  const argument = record(Object.fromEntries(all), ...unknown);
  return either(argument, given(null, null, "x", new AbortController().signal));
}

const read = (fields = {}): Argument => options({ ...CALL, ...fields });
const write = (fields = {}): Argument => options({ ...CALL, ...fields }, "dryRun", "prefix");

function rangeWithout(...unknown: string[]): Argument {
  const prefix = record({ prefix: bytes }, "from", "end", ...unknown);
  return either(bytes, prefix, record({ from: bytes, end: optional(bytes) }, "to", ...unknown));
}

const range = rangeWithout();
const exactRange = rangeWithout("limit", "ned");
const rangeOptions = read({
  revision: integer,
  limit,
  serializable: flag,
  keysOnly: flag,
  countOnly: flag,
  sort: options({ by: choice("mod"), order: choice("descend") }),
  minModRevision: integer,
  maxModRevision: limit,
  minCreateRevision: integer,
  maxCreateRevision: limit,
});
const pages = [range, read({ pageSize: limit, revision: integer, keysOnly: flag })];
const put = [
  bytes,
  bytes,
  either(
    write({ lease: id, previous: flag, keepLease: flag }),
    options({ keepValue: flag }, "ttl"),
  ),
];
const remove = [exactRange, write({ previous: flag })];
const update = [bytes, callback, options(CALL, "lease", "serializable")];
const request = given(rangeRequest({ key: Buffer.from("k") }), "k", undefined);
const pem = optional(either(given(undefined, 5, true), record({ file: text }, "path")));
const tls = options(
  {
    ca: either(pem, given(undefined, "ca.pem")),
    cert: pem,
    key: pem,
    serverName: given("s", 5),
    insecureSkipVerify: given(false, 1, "true"),
  },
  "rootCertificate",
);
const rest = (argument: Argument): Argument => ({
  valid: argument.valid,
  invalid: argument.invalid.map(([, value]) => ["[0]", value]),
});
const operations = [rest(given(op.get("k"), [op.get("k")], compare.exists("k"), undefined))];
const condition = (value: Argument): Argument[] => [
  exactRange,
  either(choice("<"), given("", "!==", ">=")),
  value,
];

/** The arguments of every public function that has any. */
const SIGNATURES: Readonly<Record<string, readonly Argument[]>> = {
  toBytes: [bytes],
  toText: [given(Buffer.from("t"), "t", undefined)].map(({ valid, invalid }) => ({
    valid,
    invalid: invalid.filter(([, value]) => !ArrayBuffer.isView(value)),
  })),
  "op.get": [range, rangeOptions],
  "op.range": [range, rangeOptions],
  "op.put": put,
  "op.delete": remove,
  "compare.version": condition(integer),
  "compare.createRevision": condition(integer),
  "compare.modRevision": condition(integer),
  "compare.value": condition(bytes),
  "compare.lease": condition(id),
  "compare.exists": [exactRange],
  "compare.missing": [exactRange],
  "ClientError.is": [given("noSpace", "nospace", undefined, 5)],
  "Client.setEndpoints": [urls],
  "Client.usableUrls": [urls],
  "Client.sync": [read()],
  "Client.reloadTls": [optional(tls)],
  "Client.watch": [
    range,
    options({
      fromRevision: integer,
      previous: flag,
      progress: flag,
      only: either(choice("puts"), given("", "put")),
      fragments: flag,
      signal,
      endpoint: text,
    }),
  ],
  "Client.mirror": [range, options(CALL, "keysOnly", "serializable")],
  "Client.register": [bytes, bytes, write({ ttl: seconds, onError: callback })],
  "Mirror.get": [bytes],
  "Mirror.waitFor": [integer, options(CALL, "serializable")],
  "Registration.setValue": [bytes, options(CALL, "lease")],
  "GuardedKv.put": put,
  "GuardedKv.delete": remove,
  "GuardedKv.update": update,
  "Kv.update": update,
  "Client.lock": [name, write({ ttl: seconds })],
  "Client.tryLock": [name, write({ ttl: seconds })],
  "Client.election": [name, write({ ttl: seconds })],
  "Client.call": [
    given(KV.range, "Range", undefined),
    {
      valid: request.valid,
      invalid: [
        ["", "k"],
        ["", undefined],
      ],
    },
    choice("write"),
    write(),
  ],
  "Kv.get": [range, rangeOptions],
  "Kv.range": [range, rangeOptions],
  "Kv.count": [range, rangeOptions],
  "Kv.pages": pages,
  "Kv.rows": pages,
  "Kv.getAll": pages,
  "Kv.answer": [request, read()],
  "Kv.streamedAnswer": [request, read()],
  "Kv.put": put,
  "Kv.delete": remove,
  "Kv.compact": [integer, write({ physical: flag })],
  "Txn.if": [rest(given(compare.exists("k"), true, [compare.exists("k")], op.get("k"), undefined))],
  "Txn.do": operations,
  "Txn.else": operations,
  "Txn.commit": [write()],
  "Watch.run": [callback],
  "Leases.grant": [seconds, either(write({ id }), options({}, "ttl"))],
  "Leases.keep": [seconds, write({ id, onLost: callback })],
  "Leases.hold": [
    record({ id: either(id, given(0, "5")), ttl: seconds }),
    options({ onLost: callback }),
  ],
  "Leases.keepAliveOnce": [id, read()],
  "Leases.renew": [id, read()],
  "Leases.revoke": [id, write()],
  "Leases.timeToLive": [id, read({ keys: flag })],
  "Leases.list": [read()],
  "KeptLease.revoke": [write()],
  "Election.campaign": [bytes, either(write(), given({}, { ttl: 99 }))],
  "Election.leader": [read()],
  "Election.observe": [read()],
  "Leadership.proclaim": [bytes, write()],
  "Cluster.list": [read({ serializable: flag })],
  "Cluster.add": [urls, either(write({ learner: flag }), options({}, "isLearner"))],
  "Cluster.remove": [id, write()],
  "Cluster.update": [id, urls, write()],
  "Cluster.promote": [id, write()],
  "Maintenance.status": [read({ endpoint: text })],
  "Maintenance.alarms": [read()],
  "Maintenance.disarm": [record({ memberId: id, alarm: integer }), write()],
  "Maintenance.defragment": [write()],
  "Maintenance.hashKv": [read({ revision: integer })],
  "Maintenance.moveLeader": [id, write()],
  "Maintenance.leader": [read()],
  "Maintenance.snapshot": [read()],
  "Maintenance.downgrade": [choice("enable"), text, write()],
  "Auth.enable": [write()],
  "Auth.disable": [write()],
  "Auth.status": [read()],
  "Auth.addUser": [text, given(null, undefined, 5, {}), write()],
  "Auth.deleteUser": [text, write()],
  "Auth.changePassword": [text, text, write()],
  "Auth.users": [read()],
  "Auth.rolesOf": [text, read()],
  "Auth.grantRole": [text, text, write()],
  "Auth.revokeRole": [text, text, write()],
  "Auth.addRole": [text, write()],
  "Auth.deleteRole": [text, write()],
  "Auth.roles": [read()],
  "Auth.permissionsOf": [text, read()],
  "Auth.grantPermission": [text, choice("write"), exactRange, write()],
  "Auth.revokePermission": [text, exactRange, write()],
  "Log.read": [
    options({
      reader: text,
      clusterId: id,
      fromIndex: integer,
      previousTerm: integer,
      maxDelayMs: milliseconds,
      endpoint: text,
      signal,
    }),
  ],
  "Log.keep": [record({ reader: text, fromIndex: integer, forMs: milliseconds })],
  "LogReader.ack": [integer],
};

type Method = (...values: unknown[]) => unknown;

/** Returns all public functions by name, each with its receiver. Fails if a class has no instance among `instances`. */
async function publicFunctions(
  instances: readonly object[],
): Promise<Map<string, readonly [Method, unknown]>> {
  const found = new Map<string, readonly [Method, unknown]>();
  const add = (prefix: string, holder: object, receiver: unknown): void => {
    for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(holder)))
      if (typeof value === "function" && !isClass(value))
        found.set(prefix + key, [value, receiver]);
  };
  add("", library, undefined);
  for (const [key, value] of Object.entries(library))
    if (typeof value === "object") add(`${key}.`, value, value);
  const folder = new URL("../../../src/client/", import.meta.url);
  // A class is public if the package exports it, be it only as a type, or if the client has a field of it.
  const exported = readFileSync(new URL("client.ts", folder), "utf8").match(
    /^export (class \w+|(type )?\{[^}]*\})/gm,
  );
  const names = new Set([
    ...(String(exported).match(/\w+/g) ?? []),
    ...Object.values(client).map((field: object) => field.constructor.name),
  ]);
  for (const file of readdirSync(folder).filter((each) => each.endsWith(".ts"))) {
    const exports = Object.values((await import(new URL(file, folder).href)) as object);
    for (const type of exports.filter(isClass).filter((each) => names.has(each.name))) {
      const instance = instances.find((each) => each instanceof type);
      assert.ok(instance !== undefined, `${type.name} is not covered`);
      add(`${type.name}.`, type.prototype, instance);
    }
  }
  return found;
}

function isClass(value: unknown): value is new () => object {
  return typeof value === "function" && String(value).startsWith("class ");
}

/** Node.js has replaced the types in the source by blanks. */
function parametersOf(method: Method): string[] {
  const list = /\(([^)]*)\)/.exec(String(method))?.[1] ?? "";
  return list.match(/\w+/g) ?? [];
}

/** Returns the error of a call, or null. What returns a promise or a generator must not throw. */
async function errorOf(method: Method, receiver: unknown, values: unknown[]): Promise<unknown> {
  let result: unknown;
  try {
    result = method.apply(receiver, values);
  } catch (thrown) {
    assert.ok(!String(method).startsWith("async"), `${method.name} throws`);
    return thrown;
  }
  const isGenerator = Object.prototype.toString.call(result) === "[object AsyncGenerator]";
  const settled = Promise.resolve(isGenerator ? (result as AsyncGenerator).next() : result);
  return await settled.then(
    () => null,
    (thrown: unknown) => thrown,
  );
}

function assertNames(error: unknown, argument: string, call: string): void {
  assert.ok(error instanceof ClientError, `${call}: ${inspect(error)}`);
  const isOption = /^Client\.(setEndpoints|reloadTls)|^new /.test(call);
  assert.equal(error.code, isOption ? "configuration" : "invalidArgument", call);
  assert.ok(
    error.message.startsWith(argument),
    `${call}: '${error.message}' is not about ${argument}`,
  );
}

describe("invalid arguments", () => {
  it("are rejected by every public function, by name and before it sends anything", async () => {
    const closed = new Client({
      endpoints: [endpoint],
      timeoutMs: 60_000,
      attemptTimeoutMs: 60_000,
    });
    const { kv, leases } = closed;
    await kv.put("row", "");
    const instances = [
      closed,
      ...Object.values(closed),
      kv.txn().do(op.put("k", "v")),
      await kv.get("row"),
      closed.watch("k"),
      await leases.keep(600),
      await closed.lock("lock"),
      (await closed.lock("guard")).kv,
      await closed.mirror("k"),
      await closed.register("registered", ""),
      closed.election("election"),
      await closed.election("election").campaign(""),
      await closed.log.read(),
      new library.CompactedError(1),
      new library.LogGoneError(1, null),
    ] as object[];
    // From here on, a function that tries to send something before it has checked all arguments fails with "cancelled".
    closed.close();
    const functions = [...(await publicFunctions(instances))].filter(
      ([, [method]]) => parametersOf(method).length > 0,
    );
    assert.deepEqual(functions.map(([key]) => key).toSorted(), Object.keys(SIGNATURES).toSorted());
    for (const [key, [method, receiver]] of functions) {
      const [signature = [], parameters] = [SIGNATURES[key], parametersOf(method)];
      assert.equal(signature.length, parameters.length, `the arguments of ${key}`);
      const valid = signature.map((argument) => argument.valid);
      for (const [at, { invalid }] of signature.entries()) {
        for (const [path, value] of invalid) {
          const error = await errorOf(method, receiver, valid.with(at, value));
          assertNames(error, `${parameters[at]}${path}`, `${key} with ${inspect(value)}`);
        }
      }
      const error = await errorOf(method, receiver, valid);
      const isAccepted =
        error === null ||
        (error instanceof ClientError && /cancelled|unavailable/.test(error.code));
      assert.ok(isAccepted, `${key}: ${inspect(error)}`);
    }
  });

  it("are rejected by the constructor, also unknown credentials and TLS settings", () => {
    const user = optional(
      either(record({ name: text, password: text }), given(null, "ann:secret")),
    );
    const { invalid } = either(
      record(
        {
          endpoints: { ...urls, valid: [endpoint] },
          tls: { ...tls, invalid: optional(tls).invalid.filter(([, value]) => value !== false) },
          user,
          token: optional(text),
          timeoutMs: milliseconds,
          attemptTimeoutMs: milliseconds,
        },
        "username",
        "password",
        "auth",
        "credentials",
        "ssl",
        "ca",
        "cert",
        "namespace",
      ),
      given(null, endpoint, undefined, null),
      {
        valid: null,
        invalid: [
          [".tsl", { endpoints: [endpoint], tsl: { ca: "" } }],
          [".endpoints[0]", { endpoints: [2379] }],
        ],
      },
    );
    for (const [path, value] of invalid) {
      assert.throws(
        () => new Client(js(value)).close(),
        (error) => (assertNames(error, `options${path}`, `new Client(${inspect(value)})`), true),
        inspect(value),
      );
    }
  });

  it("change nothing, and the message says what is expected without showing a secret", async () => {
    const { kv, auth } = client;
    await kv.put("kept", "1");
    await using lease = await client.leases.keep(600);
    const cases: [() => Promise<unknown>, string | RegExp][] = [
      [() => kv.put("kept", js(5)), "value must be a string or a Uint8Array, not a number"],
      [() => kv.put("kept", js({ x: 1 })), "value must be a string or a Uint8Array, not an object"],
      [
        () => kv.put("kept", "2", js({ ttl: 5 })),
        /^options\.ttl is unknown: the fields are lease, /,
      ],
      [() => kv.put("kept", "2", js(lease)), /^options\.id is unknown/],
      [
        () => kv.delete(js({ from: "a", to: "b" })),
        "range.to is unknown: the fields are from, end",
      ],
      [() => auth.addUser("ann", js(1234)), "password must be a string or null, not a number"],
      [() => lease.revoke(js({ dryRun: true })), /^options\.dryRun is unknown/],
    ];
    for (const [call, message] of cases) await assert.rejects(call, { message });
    const row = await kv.get("kept");
    assert.deepEqual([row?.text, row?.version, lease.lost.aborted], ["1", 1, false]);
  });
});

describe("arguments beyond the declared types", () => {
  it("work if they are extra fields that cannot change a write", async () => {
    const config = {
      endpoints: new Set([endpoint]),
      logLevel: "info",
      tls: null,
      user: null,
      timeoutMs: 60_000,
    };
    await withLibrary(js(config), async ({ kv }) => {
      const shared = js({ timeoutMs: 60_000, serializable: false, lease: null, ttl: undefined });
      await kv.put("extra/a", "1", shared);
      await kv
        .txn()
        .do(op.put("extra/b", "2", shared))
        .commit();
      const { rows } = await kv.getAll(js({ prefix: "extra/", label: "x" }), js({ traceId: 7 }));
      assert.deepEqual(
        rows.map((row) => row.text),
        ["1", "2"],
      );
    });
  });

  it("work if the client's options are a program's whole configuration", async () => {
    const config = {
      endpoints: [`http://${endpoint.replace("http://", "")}`],
      timeoutMs: 60_000,
      tls: false,
      ssl: false,
      userAgent: "app",
      leaderKey: "whole/leader",
      database: { user: "app", password: "secret" },
    };
    await withLibrary(js(config), ({ kv }) => kv.put(config.leaderKey, "1"));
    new Client({ endpoints: [endpoint], tls: { insecureSkipVerify: js("false") } }).close();
  });

  it("work if one object has the options of two related calls", async () => {
    const writing = { previous: true, timeoutMs: 60_000, ttl: null };
    await client.kv
      .txn()
      .do(op.put("related", "1", writing))
      .commit(writing);
    const electing = { ttl: 600, signal: new AbortController().signal };
    await using leadership = await client.election("related", electing).campaign("a", electing);
    assert.equal(leadership.lost.aborted, false);
  });

  it("work if they are the revision of a missing row", async () => {
    const create = async (): Promise<boolean> => {
      const conditions = [undefined, null].flatMap((missing) =>
        (["version", "createRevision", "modRevision"] as const).map((field) =>
          compare[field]("absent", "=", js(missing)),
        ),
      );
      const txn = client.kv.txn().if(...conditions);
      return (await txn.do(op.put("absent", "")).commit()).succeeded;
    };
    assert.deepEqual([await create(), await create()], [true, false]);
  });

  it("work if they are computed or come from the environment", async () => {
    const { kv, leases } = client;
    assert.equal((await leases.grant(600.5)).ttl, 601);
    await using lock = await client.lock("computed", { ttl: 600.5 });
    for (const key of ["computed/x", "computed/y"]) await kv.put(key, "1");
    const { rows } = await kv.range(
      { prefix: "computed/" },
      js({ limit: 1.5, keysOnly: "true", sort: { by: "create", order: "asc" } }),
    );
    assert.deepEqual(
      rows.map((row) => row.keyText),
      [lock.key],
    );
    assert.equal((await kv.get("computed/x", js({ keysOnly: "1" })))?.text, "");
  });

  it("work if they are whole responses", async () => {
    const { kv, leases } = client;
    const lease = await leases.grant(600);
    await leases.revoke(lease.id);
    assert.deepEqual(await leases.grant(lease.ttl, lease), lease);
    await kv.put("whole", "1", { lease: lease.id });
    await kv.put("whole", "2", js(await kv.get("whole")));
    assert.equal((await kv.get("whole"))?.lease, lease.id);
    await using kept = leases.hold(lease);
    assert.equal(kept.id, lease.id);
  });

  it("work if they have only one meaning", async () => {
    const { kv, leases } = client;
    const lease = await leases.grant(js("600"));
    const foreign = js(runInNewContext("new Uint8Array([49])"));
    const { revision } = await kv.put("one/a", foreign, { lease: js(String(lease.id)) });
    const { previous } = await kv.put("one/a", js(undefined), { keepValue: true, previous: js(1) });
    assert.deepEqual([lease.ttl, previous?.text, previous?.lease], [600, "1", lease.id]);
    assert.equal((await kv.get("one/a", { revision: js(String(revision)) }))?.version, 1);
    await kv.put("one/b", "2");
    const { rows } = await kv.range(
      { prefix: "one/" },
      js({ limit: Infinity, sort: { order: "descend" } }),
    );
    assert.deepEqual(
      rows.map((row) => row.text),
      ["2", "1"],
    );
    const deletions = rows.map((row) => row.key).map<library.Op<unknown>>(js(op["delete"]));
    await kv
      .txn()
      .if(compare.value("one/b", js("=="), "2"))
      .do(...deletions)
      .commit();
    assert.equal(await kv.count({ prefix: "one/" }), 0);
    await using lock = await client.lock(js(42));
    assert.match(lock.key, /^42\//);
  });
});

it("reads all pages at one revision, also if the revision is negative", async () => {
  for (const key of ["page/a", "page/b"]) await client.kv.put(key, "old");
  for await (const row of client.kv.rows({ prefix: "page/" }, { revision: -1, pageSize: 1 })) {
    assert.equal(row.text, "old");
    await client.kv.put("page/b", "new");
  }
});

it("says that nothing listens, also if a signal ends the call", async () => {
  using refusing = await refusingEndpoint();
  await withLibrary({ endpoints: [refusing.endpoint] }, async ({ kv }) => {
    const reason = /no connection to .*ECONNREFUSED.*nothing listens there/;
    const messageOf = (ending: library.CallOptions): Promise<string> =>
      kv.get("k", ending).then(String, String);
    // On a busy machine the first attempt to connect may outlast a call.
    await until("the connection is refused", 60_000, async () =>
      reason.test(await messageOf({ timeoutMs: 100 })),
    );
    assert.match(await messageOf({ signal: AbortSignal.timeout(100) }), reason);
  });
});
