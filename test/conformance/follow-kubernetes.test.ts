// @needs control-plane
/** A kube-apiserver moves from an etcd to a Quorate that has followed it. Its clients notice no more than a short pause. */
import assert from "node:assert/strict";
import { request } from "node:https";
import { createInterface } from "node:readline";
import { describe, it } from "node:test";
import { TcpProxy } from "../support/library-clients.ts";
import { Cluster } from "../support/cluster.ts";
import { clientOf, startStandby, switchTo } from "../support/following.ts";
import { until } from "../support/tools.ts";
import { PatientClient } from "./support/deployments.ts";
import { ControlPlane, TOKEN } from "../support/control-plane.ts";

const MAPS = "/api/v1/namespaces/default/configmaps";

/** Collects the names of new ConfigMaps, from a watch that is opened once. */
class MapWatch {
  readonly names = [];
  readonly errors = [];
  isOver = false;
  readonly #request;

  constructor(plane, resourceVersion) {
    const url = `${plane.url}${MAPS}?watch=true&resourceVersion=${resourceVersion}`;
    const headers = { authorization: `Bearer ${TOKEN}` };
    this.#request = request(url, { headers, rejectUnauthorized: false }, (incoming) => {
      incoming.on("close", () => (this.isOver = true));
      const lines = createInterface({ input: incoming });
      for (const each of [incoming, lines]) each.on("error", () => {}); // "close" follows
      lines.on("line", (line) => {
        const { type, object } = JSON.parse(line);
        if (type === "ADDED") this.names.push(object.metadata.name);
        else if (type === "ERROR") this.errors.push(line);
      });
    });
    this.#request.on("error", (error) => this.errors.push(String(error)));
    this.#request.end();
  }

  close() {
    this.#request.destroy();
  }
}

describe("a kube-apiserver", { timeout: 300_000 }, () => {
  it("goes on in the new cluster, and watches of its clients continue", async (context) => {
    const etcd = await Cluster.start({ product: "etcd", members: 1 });
    const address = await TcpProxy.open(etcd.member(0).endpoint);
    let [plane, standby, to, watch] = [null, null, null, null];
    const from = clientOf(etcd);
    let keep = true;
    try {
      plane = await ControlPlane.start([`http://${address.endpoint}`], { controllers: false });
      standby = await startStandby(etcd, { members: 3 });
      to = clientOf(standby);
      const client = new PatientClient(plane);
      const { body } = await client.do([200], "GET", MAPS);
      watch = new MapWatch(plane, body.metadata.resourceVersion);
      const create = async (name) =>
        client.do([201, 409], "POST", MAPS, { metadata: { name }, data: { a: "b" } });
      const wanted = Array.from({ length: 60 }, (_, at) => `map-${at}`);
      for (const name of wanted.slice(0, 20)) await create(name);
      await to.kv.range("x");
      const switching = switchTo(to).then(({ refusedMs }) => {
        address.moveTo(standby.member(0).endpoint);
        return refusedMs;
      });
      for (const name of wanted.slice(20)) await create(name);
      context.diagnostic(
        `writes refused for ${await switching} ms, requests failed for ${Math.round(client.longestOutageMs)} ms`,
      );
      await until("the watch has everything", 60_000, () => watch.names.length >= wanted.length);
      assert.deepEqual(watch.names, wanted);
      assert.deepEqual([watch.errors, watch.isOver], [[], false]);
      assert.ok((await to.kv.range("/registry/configmaps/default/map-59")).count === 1);
      keep = false;
    } finally {
      watch?.close();
      await plane?.stop({ keep });
      for (const each of [from, to]) each?.close();
      address.close();
      await standby?.stop({ keep });
      await etcd.stop({ keep });
    }
  });
});
