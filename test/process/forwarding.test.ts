/**
 * A member whose disk is sick, or that is catching up, passes the calls of its clients to a peer. The clients here repeat
 * nothing.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { Client as GrpcClient, credentials, Metadata, status } from "@grpc/grpc-js";
import { makeHandshake } from "../../node/replica/peer/handshake.ts";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import { decodeRangeResponse, encodeRangeRequest, rangeRequest } from "../../src/api/gen/kv.ts";
import { Auth, KV, Maintenance, Peer } from "../../src/api/gen/methods.ts";
import {
  decodeForwardResponse,
  encodeForwardRequest,
  forwardHead,
  forwardRequest,
} from "../../src/api/gen/peer.ts";
import { Client } from "../../src/client/client.ts";
import { freePorts } from "../support/cluster.ts";
import { Sickness } from "../support/sickness.ts";
import { issue, Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { Connection } from "./bare-connection.ts";
import {
  awaitState,
  CALM_THREE,
  counterOf,
  enableAuth,
  readerOf,
  watchAt,
  readiness,
  roles,
  stall,
  STALL,
  THREE,
} from "./sick-members.ts";
import { idOf, putMany, readAll, withClient } from "../support/members.ts";

const bytes = (text) => Buffer.from(text);

/** Sends a serializable read as a peer would forward it. Resolves with the ID of the member that has answered. */
async function forwardTo(address, head) {
  const client = new GrpcClient(address, credentials.createInsecure());
  const read = bytes(encodeRangeRequest(rangeRequest({ key: bytes("k"), serializable: true })));
  const first = forwardRequest({
    head: forwardHead({ path: KV.range.path, ...head }),
    messages: [read],
  });
  const stream = client.makeBidiStreamRequest(
    Peer.forward.path,
    (same) => same,
    decodeForwardResponse,
  );
  stream.write(bytes(encodeForwardRequest(first)));
  try {
    const [{ messages }] = await stream.toArray();
    return String(decodeRangeResponse(messages[0]).header?.memberId);
  } finally {
    client.close();
  }
}

it("a member whose disk stalls has a peer answer its clients, except for calls about the member itself", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    const sickId = await idOf(sick);
    const large = await withClient(leader, (client) => putMany(client, "large", 40, 100_000));
    await stall(sickness, sick, leader);
    await withClient(sick, async (client) => {
      const { header } = await client.call("KV/Put", { key: bytes("k"), value: bytes("1") });
      assert.notEqual(header.memberId, sickId);
      const { kvs } = await client.call("KV/Range", { key: bytes("k"), serializable: true });
      assert.equal(kvs[0].version, "1");
      // The member keeps a large read until it has been late for an election timeout. Only the next attempt is forwarded then.
      const all = await readAll(client).catch((error) => {
        assert.match(error.message, /not applying new entries in time/);
        return readAll(client);
      });
      for (const [key, value] of large) assert.ok(all.get(key) === value, key);
      await assert.rejects(client.call("KV/Put", { key: bytes("k"), lease: 9 }), /lease not found/);

      const post = async (path, body) => {
        const options = { method: "POST", body: JSON.stringify(body) };
        return await (await fetch(`${sick.clientUrl}/v3/${path}`, options)).json();
      };
      const { ID } = await post("lease/grant", { TTL: 60 });
      assert.ok("key" in (await post("lock/lock", { name: "bG9jaw==", lease: ID })));

      const before = await counterOf(sick, "forwarded");
      const own = [
        await client.call("Maintenance/Status", {}),
        await client.call("Cluster/MemberList", {}),
        await client.call("KV/Range", { key: bytes("health"), serializable: true }),
      ];
      for (const response of own) assert.equal(response.header.memberId, sickId);
      for (const name of ["HashKV", "Defragment", "Snapshot"])
        await client.call(`Maintenance/${name}`, {}, 500).catch(() => {});
      assert.equal(await counterOf(sick, "forwarded"), before);
    });

    const head = {
      handshake: makeHandshake(new DataDir(other.dataDir, null).readIdentity(), BigInt(sickId)),
    };
    const peerPort = sickness.peerAddresses.get(sick);
    assert.equal(await forwardTo(peerPort, head), sickId, "a forwarded call is not passed on");
    await assert.rejects(forwardTo(sick.endpoint, head), { code: status.UNIMPLEMENTED });
    await assert.rejects(
      forwardTo(peerPort, { ...head, path: Maintenance.status.path }),
      /cannot be forwarded/,
    );
    const foreign = { handshake: { ...head.handshake, clusterId: 1n } };
    await assert.rejects(forwardTo(peerPort, foreign), /belongs to cluster 1/);
  });
});

it("a read that a member has accepted just before its disk stalled does not wait for that disk", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick] = await roles(cluster);
    await withClient(sick, async (client) => {
      const read = () => client.call("KV/Range", { key: bytes("k") }, 60_000);
      await read();
      sickness.begin(sick, STALL);
      await withClient(leader, (writer) => writer.call("KV/Put", { key: bytes("k") }));
      // On a slow machine, the member may be forwarding already.
      const { count } = await read().catch((error) => {
        assert.equal(error.code, status.UNAVAILABLE);
        return read();
      });
      assert.equal(count, "1");
    });
  });
});

it("a watch and a stream of renewals move to a peer and back, and their client gets each response once", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick] = await roles(cluster);
    const sickId = await idOf(sick);
    const put = (key) => withClient(leader, (client) => client.call("KV/Put", { key: bytes(key) }));
    await withClient(sick, async (client) => {
      const [watch, renewals] = [client.open("Watch/Watch"), client.open("Lease/LeaseKeepAlive")];
      const [next, renewed] = [readerOf(watch), readerOf(renewals)];
      const create = async (createRequest) => {
        watch.write({ createRequest });
        const { created, watchId } = await next();
        return created && watchId;
      };
      const { ID } = await client.call("Lease/LeaseGrant", { TTL: 600 });
      /** Resolves with the member that has sent the event. */
      const step = async (version) => {
        await put("k");
        const { header, watchId, events } = await next();
        const seen = events.map(({ kv, prevKv }) => [kv.version, prevKv?.version ?? "0"]);
        assert.deepEqual([watchId, seen], ["1", [[`${version}`, `${version - 1}`]]]);
        renewals.write({ ID });
        assert.equal((await renewed()).TTL, "600");
        return header.memberId;
      };
      assert.equal(await create({ key: bytes("k"), filters: ["Noput"] }), "0");
      assert.equal(await create({ key: bytes("k"), rangeEnd: bytes("l"), prevKv: true }), "1");
      assert.equal(await create({ key: bytes("canceled") }), "2");
      watch.write({ cancelRequest: { watchId: 2 } });
      assert.equal((await next()).canceled, true);
      let version = 0;
      assert.equal(await step(++version), sickId);

      // The event of this write is due before the member has noticed the stall.
      const bout = sickness.begin(sick, STALL);
      assert.notEqual(await step(++version), sickId);
      assert.equal(await create({ key: bytes("later") }), "3");
      bout.end();
      await until("the watch is back", 60_000, async () => (await step(++version)) === sickId, 200);
      await put("later");
      assert.equal((await next()).watchId, "3");
      assert.equal(await create({ key: bytes("last") }), "4");
      for (const stream of [watch, renewals]) stream.on("error", () => {}).cancel();
    });
  });
});

it("a forwarded call has the permissions that its caller has now, with a certificate or with a token", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-forwarding-"));
  const tls = new Pki(folder.path);
  // Only the sick member remembers a token, and only it takes the name in a certificate for a user.
  const flagsOf = (at) => (at === 0 ? [] : ["--auth-token-ttl=1", "--client-cert-auth=false"]);
  await Sickness.use(
    { ...THREE, tls, flags: ["--bcrypt-cost=4"], flagsOf },
    async (sickness, cluster) => {
      const [sick, healthy] = cluster.members;
      const clientOf = ({ endpoint }, { certificate: cert, key }, more = {}) =>
        new Client({
          endpoints: [endpoint],
          tls: { ca: tls.trusted, cert, key },
          timeoutMs: 60_000,
          attemptTimeoutMs: 60_000,
          ...more,
        });
      await using root = clientOf(healthy, tls.client, {
        user: { name: "root", password: "secret" },
      });
      for (const name of ["root", "app"]) {
        await root.auth.addUser(name, "secret");
        await root.auth.addRole(name);
        await root.auth.grantRole(name, name);
      }
      await root.auth.grantPermission("app", "readwrite", { prefix: "app/" });
      await root.auth.enable();
      await using certified = clientOf(
        sick,
        issue(tls.authority, { commonName: "app", uses: ["client"] }),
      );
      await using login = clientOf(sick, tls.client);
      const { token } = await login.call(
        Auth.authenticate,
        { name: "app", password: "secret" },
        "read",
      );
      await using holder = clientOf(sick, tls.client, { token });
      const watches = [certified.watch("app/k"), holder.watch("app/k")];
      await Promise.all(watches.map(({ started }) => started));

      sickness.begin(sick, STALL);
      await until(
        "the member is impaired",
        60_000,
        async () => {
          await root.kv.put("nudge", "").catch(() => {});
          return /impaired/.test((await tls.get(`${sick.clientUrl}/ready`)).body);
        },
        200,
      );
      for (const client of [certified, holder]) {
        await client.kv.put("app/k", "");
        await assert.rejects(client.kv.put("other", ""), /permission denied/);
        await assert.rejects(client.auth.users(), /permission denied/);
      }
      const ends = watches.map((watch) => Array.fromAsync(watch).then(() => "ended", String));
      await root.auth.changePassword("app", "another");
      await assert.rejects(holder.kv.get("app/k"), /invalid auth token/);
      await root.auth.revokeRole("app", "app");
      await assert.rejects(certified.kv.get("app/k"), /permission denied/);
      assert.match(
        (await Promise.all(ends)).join("; "),
        /permission denied.*; .*invalid auth token/,
      );
    },
  );
});

it("a member that has TLS for its clients sends no password over a plain link to a peer", async () => {
  const flags = new Map();
  await Sickness.use(
    { ...THREE, flagsOf: (at) => flags.get(at) ?? [] },
    async (sickness, cluster) => {
      const [, sick, other] = await roles(cluster);
      const [port] = await freePorts(1);
      await sick.stop("SIGTERM");
      const urls = `${sick.clientUrl},https://127.0.0.1:${port}`;
      flags.set(cluster.members.indexOf(sick), [`--listen-client-urls=${urls}`, "--auto-tls"]);
      cluster.restart(sick);
      await awaitState(sick, "serving");
      await roles(cluster);
      await stall(sickness, sick, other);
      await withClient(sick, async (client) => {
        await client.call("KV/Put", { key: bytes("k") });
        const before = await counterOf(sick, "forwarded");
        assert.ok(before > 0);
        await assert.rejects(client.call("Auth/Authenticate", { name: "a", password: "b" }, 1_000));
        assert.equal(await counterOf(sick, "forwarded"), before);
      });
    },
  );
});

for (const scheme of ["simple", "jwt"])
  it(`a ${scheme} token works at the forwarding peer without crossing the link to it`, async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-forwarding-"));
    const key = join(folder.path, "key");
    writeFileSync(key, randomBytes(32).toString("hex"));
    const jwt = scheme === "jwt" ? [`--auth-token=jwt,priv-key=${key},sign-method=HS256`] : [];
    await Sickness.use(
      { ...THREE, flags: ["--bcrypt-cost=4", ...jwt] },
      async (sickness, cluster) => {
        const [leader, sick] = await roles(cluster);
        await stall(sickness, sick, leader);
        const root = await enableAuth(leader);
        const { token } = await withClient(leader, (client) =>
          client.call("Auth/Authenticate", root),
        );
        const sent = sickness.record(sick);
        await withClient(sick, async (client) => {
          const reasonFor = async (each) => {
            const metadata = Metadata.fromHttp2Headers({ token: each });
            return (await watchAt(client, { key: bytes("the watched key") }, metadata)).created
              .cancelReason;
          };
          assert.equal(await reasonFor(token), "");
          assert.match(await reasonFor(`x${String(token)}`), /invalid auth token/);
        });
        assert.ok(sent().includes("the watched key"));
        const secret = token.split(".").at(scheme === "jwt" ? -1 : 0);
        assert.ok(!sent().includes(secret));
      },
    );
  });

it("the watch of a client that requires a leader outlasts the stall of its member, which was the leader", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, other] = await roles(cluster);
    using connection = new Connection(leader, { hasleader: "true" });
    const { ended, revisions } = await connection.watch();
    await stall(sickness, leader, other);
    await until(
      "a peer serves the watch",
      60_000,
      async () => (await counterOf(leader, "forwarded")) > 0,
    );
    await withClient(other, (client) => client.call("KV/Put", { key: bytes("quiet") }));
    const event = until("the event arrives", 60_000, () => revisions.length > 1);
    assert.equal(await Promise.race([event, ended]), undefined);
  });
});

it("a snapshot crosses a slow link with a long queue in one attempt", async () => {
  const flags = ["--snapshot-catchup-entries=10", "--wal-segment-bytes=4194304"];
  await Sickness.use({ ...THREE, flags }, async (sickness, cluster) => {
    const [leader, behind] = await roles(cluster);
    await behind.stop("SIGTERM");
    await withClient(leader, async (client) => {
      for (let at = 0; at < 100; at++)
        await client.call("KV/Put", { key: bytes(`k${at}`), value: randomBytes(100_000) });
    });
    sickness.begin(behind, { kind: "thin", kbitPerSecond: 4000, peer: leader });
    cluster.restart(behind);
    const log = () => readFileSync(behind.logFile, "utf8");
    await until(
      "the snapshot is installed",
      120_000,
      () => log().includes("installed snapshot"),
      500,
    );
    assert.equal(log().match(/receiving snapshot from peer/g).length, 1);
  });
});

it("a restarted member that is far behind is not ready, and has a peer answer its clients", async () => {
  // The flag keeps the member from blaming its link. The member holds the put only if it finds its leader in an election timeout.
  await Sickness.use(
    { ...THREE, flags: [...CALM_THREE.flags, "--avoid-when-impaired=false"] },
    async (sickness, cluster) => {
      const [leader, behind] = await roles(cluster);
      const behindId = await idOf(behind);
      await behind.stop("SIGTERM");
      await withClient(leader, (client) => putMany(client, "missed", 600, 4_000));
      // The missed entries need ten minutes on this link.
      const bout = sickness.begin(behind, { kind: "thin", kbitPerSecond: 32, peer: leader });
      cluster.restart(behind);
      await until("the member listens", 60_000, () => readiness(behind).then(Boolean, () => false));
      const { header } = await withClient(behind, (client) =>
        client.call("KV/Put", { key: bytes("k") }),
      );
      assert.notEqual(header.memberId, behindId);
      await awaitState(behind, "behind");
      assert.notEqual(await readiness(behind), "ok");
      bout.end();
      await awaitState(behind, "serving");
    },
  );
});
