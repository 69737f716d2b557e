/** What waits for a member whose disk stalls moves or fails, and no watch ends that etcd would keep. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Metadata, status } from "@grpc/grpc-js";
import { Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import {
  awaitState,
  counterOf,
  enableAuth,
  putAt,
  readerOf,
  roles,
  stall,
  STALL,
  CALM_THREE,
  watchAt,
} from "./sick-members.ts";
import { awaitCaughtUp, idOf, withClient } from "../support/members.ts";

const KEY = { key: Buffer.from("k") };

it("streams with a fresh token move, and logins and streamed ranges fail, once the member notices its stall", async () => {
  await Sickness.use(CALM_THREE, async (sickness, cluster) => {
    const [leader, sick] = await roles(cluster);
    const { ID } = await withClient(leader, (client) =>
      client.call("Lease/LeaseGrant", { TTL: 600 }),
    );
    const root = await enableAuth(sick);
    await withClient(sick, async (client) => {
      const outcomeOf = (call) =>
        call.then(
          () => "served",
          ({ code, details }) => (code === status.UNAVAILABLE ? details : `status ${code}`),
        );
      const login = () => outcomeOf(client.call("Auth/Authenticate", root));
      assert.equal(await login(), "served");
      sickness.begin(sick, STALL);
      // The first login waits for its own entry, and the second for an earlier one.
      const proposed = login();
      const { token } = await withClient(leader, (other) => other.call("Auth/Authenticate", root));
      const fresh = Metadata.fromHttp2Headers({ token });
      const waits = [
        proposed,
        login(),
        outcomeOf(client.open("KV/RangeStream", fresh).end(KEY).toArray()),
      ];
      const renewals = client.open("Lease/LeaseKeepAlive", fresh);
      const renewed = readerOf(renewals);
      renewals.write({ ID });
      const watching = watchAt(client, KEY, fresh);

      for (const wait of waits) assert.match(await wait, /not applying new entries|served/);
      assert.equal((await watching).created.cancelReason, "");
      assert.equal((await renewed()).TTL, "600");
      assert.equal(await login(), "served");
    });
  });
});

it("a watch whose position the forwarding peer has compacted waits for its own member", async () => {
  await Sickness.use(CALM_THREE, async (sickness, cluster) => {
    const [leader, sick] = await roles(cluster);
    await withClient(sick, async (client) => {
      const { next } = await watchAt(client, KEY);
      const bout = sickness.begin(sick, STALL);
      const missed = await putAt(leader, "k");
      const revision = await putAt(leader, "other");
      await withClient(leader, (other) => other.call("KV/Compact", { revision }));
      await until(
        "the watch has moved",
        60_000,
        async () => (await counterOf(sick, "forwarded")) > 0,
      );

      const late = await watchAt(client, { ...KEY, startRevision: missed });
      assert.equal(
        (await late.next()).compactRevision,
        `${revision}`,
        "a new watcher learns of the compaction",
      );
      bout.end();
      assert.equal((await next()).events[0]?.kv.modRevision, `${missed}`);
    });
  });
});

it("a watch and a waiting lock outlast the crash of the forwarding peer", async () => {
  await Sickness.use(CALM_THREE, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    const lock = async ({ clientUrl }, method, request) => {
      const options = { method: "POST", body: JSON.stringify(request) };
      return await (await fetch(`${clientUrl}/v3/lock/${method}`, options)).json();
    };
    const { key } = await lock(other, "lock", { name: "am9i" });
    const waiter = lock(sick, "lock", { name: "am9i" });
    await withClient(sick, async (client) => {
      const queue = { key: Buffer.from("job/"), rangeEnd: Buffer.from("job0") };
      await until(
        "the lock has a waiter",
        60_000,
        async () => (await client.call("KV/Range", queue)).count === "2",
      );
      await awaitCaughtUp(sick, leader);
      const bout = await stall(sickness, sick, leader);
      const { next } = await watchAt(client, KEY);
      await putAt(leader, "k");
      const { header } = await next();
      const [forwardingPeer, survivor] =
        header.memberId === (await idOf(leader)) ? [leader, other] : [other, leader];

      await forwardingPeer.stop("SIGKILL");
      bout.end();
      await awaitState(sick, "serving");
      await putAt(survivor, "k");
      assert.deepEqual(
        (await next()).events.map(({ kv }) => kv.version),
        ["2"],
      );
      await lock(survivor, "unlock", { key });
      assert.ok("key" in (await waiter));
    });
  });
});

it("a watch that comes back early is not checked against older users, but loses a permission that is revoked later", async () => {
  await Sickness.use(CALM_THREE, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    const root = await enableAuth(sick);
    const post = async (path, request, authorization?) => {
      const options = {
        method: "POST",
        body: JSON.stringify(request),
        headers: authorization && { authorization },
      };
      const response = await fetch(`${other.clientUrl}/v3/${path}`, options);
      assert.ok(response.ok, path);
      return await response.json();
    };
    const disk = sickness.begin(sick, STALL);
    const { token } = await post("auth/authenticate", root);
    await awaitState(sick, "impaired");
    const app = { name: "app", password: "secret" };
    await post("auth/user/add", app, token);
    await post("auth/user/grant", { user: "app", role: "root" }, token);
    const metadata = Metadata.fromHttp2Headers({
      token: (await post("auth/authenticate", app)).token,
    });
    await withClient(sick, async (client) => {
      const { next } = await watchAt(client, KEY, metadata);
      await leader.stop("SIGKILL");
      disk.end();
      await awaitState(sick, "serving");
      await post("kv/put", { key: "aw==" }, token);
      assert.equal((await next()).events.length, 1);
      await post("auth/user/revoke", { name: "app", role: "root" }, token);
      assert.match((await next()).cancelReason, /permission denied/);
    });
  });
});
