// @slow
/** Members of a new cluster find each other by a discovery service, by another cluster, or by SRV records. */
import assert from "node:assert/strict";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, describe, it } from "node:test";

import { bootstrapNew } from "../../../../../node/server/boot/bootstrap.ts";
import { loadConfig, type Config } from "../../../../../node/base/config/config.ts";
import { discover } from "../../../../../node/server/discovery/discover.ts";
import { type Dns, findByDns } from "../../../../../node/server/discovery/dns.ts";
import { namesToTry } from "../../../../../node/server/discovery/srv.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { Client } from "../../../../../src/client/client.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";

function member(at: number, ...flags: readonly string[]): Config {
  const url = `http://10.0.0.${at}:2380`;
  return loadConfig([`--name=m${at}`, `--initial-advertise-peer-urls=${url}`, ...flags], {});
}

async function found(config: Config): Promise<Config> {
  assert.ok(config.discovery !== null);
  return await discover(config, config.discovery, silentLogger);
}

/** Checks that three members that start together form one cluster, and that a fourth is rejected. */
async function formCluster(...flags: readonly string[]): Promise<void> {
  const all = await Promise.all([1, 2, 3].map((at) => found(member(at, ...flags))));
  const bootstraps = all.map((config) => bootstrapNew(config));
  assert.equal(new Set(bootstraps.map(({ identity }) => identity.clusterId)).size, 1);
  assert.equal(new Set(bootstraps.map(({ identity }) => identity.memberId)).size, 3);
  for (const { initialCluster } of all) {
    assert.deepEqual([...initialCluster.keys()].toSorted(), ["m1", "m2", "m3"]);
  }
  // A member that restarts before it has data on its disk finds its own registration.
  assert.deepEqual(bootstrapNew(await found(member(2, ...flags))), bootstraps[1]);
  await assert.rejects(found(member(4, ...flags)), /3 other members have registered.* is full/);
}

/** The part of etcd's v2 API that discovery uses. */
class KeysService {
  readonly #nodes = new Map<string, { readonly value: string; readonly createdIndex: number }>();
  readonly #server: Server = createServer(
    (request, response) => void this.#serve(request, response),
  );

  constructor(size: string) {
    this.#nodes.set("/token/_config/size", { value: size, createdIndex: 0 });
  }

  async listen(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const key = request.url ?? "";
    if (request.method === "PUT") {
      let body = "";
      for await (const part of request as AsyncIterable<Buffer>) body += part.toString();
      const value = new URLSearchParams(body).get("value") ?? "";
      this.#nodes.set(key, { value, createdIndex: this.#nodes.size });
    }
    const nodes = Array.from(this.#nodes, ([name, node]) => ({ key: name, ...node })).filter(
      (node) => node.key.startsWith(`${key}/`) && !node.key.includes("_config"),
    );
    const node = this.#nodes.get(key) ?? (key === "/token" ? { dir: true, nodes } : undefined);
    response.statusCode = node === undefined ? 404 : 200;
    response.end(
      JSON.stringify(node === undefined ? { errorCode: 100 } : { node: { key, ...node } }),
    );
  }
}

describe("discovery by the service of etcd 3.5", () => {
  it("brings the members of a new cluster together", async () => {
    const service = new KeysService("3");
    try {
      const url = await service.listen();
      await formCluster(`--discovery=${url}/token`);
      await assert.rejects(found(member(1, `--discovery=${url}/other`)), /size .* is not set/);
    } finally {
      service.close();
    }
  });
});

describe("discovery by another cluster", () => {
  let service: AuthMember;
  let client: Client;
  before(async () => {
    service = await AuthMember.start();
    client = new Client({ endpoints: [service.endpoint] });
  });
  after(async () => {
    await client[Symbol.asyncDispose]();
    await service.stop();
  });

  it("brings the members of a new cluster together", async () => {
    await client.kv.put("/_etcd/registry/t/_config/size", "3");
    await formCluster("--discovery-token=t", `--discovery-endpoints=${service.endpoint}`);
  });

  it("fails if the size is not a number", async () => {
    await client.kv.put("/_etcd/registry/u/_config/size", "three");
    const flags = ["--discovery-token=u", `--discovery-endpoints=${service.endpoint}`];
    await assert.rejects(found(member(1, ...flags)), /the size of the cluster is 'three'/);
  });
});

describe("discovery by SRV records", () => {
  const dns: Dns = {
    resolveSrv: (name) => {
      if (name !== "_etcd-server-blue._tcp.example.org") {
        return Promise.reject(Object.assign(new Error("no"), { code: "ENOTFOUND" }));
      }
      return Promise.resolve([1, 2, 3].map((at) => ({ name: `m${at}.example.org.`, port: 2380 })));
    },
    addressesOf: (host) =>
      Promise.resolve(host.startsWith("10.") ? [host] : [`10.0.0.${host.charAt(1)}`]),
  };
  const blue = { kind: "dns", domain: "example.org", service: "blue" } as const;

  it("finds the other members, and this member by its address", async () => {
    const bootstraps = await Promise.all(
      [1, 2, 3].map(async (at) => {
        const config = member(at, "--discovery-srv=example.org", "--discovery-srv-name=blue");
        assert.deepEqual(config.discovery, blue);
        const { members, own } = await findByDns(config, blue, dns);
        assert.deepEqual(own, [`http://m${at}.example.org:2380`]);
        return bootstrapNew({ ...config, initialCluster: members, advertisePeerUrls: own });
      }),
    );
    assert.equal(new Set(bootstraps.map(({ identity }) => identity.clusterId)).size, 1);
    const [names] = bootstraps.map(({ members }) => members?.map(({ name }) => name));
    assert.deepEqual(names, ["", "", ""], "members publish their names once they have started");
  });

  it("needs only one of the two records, even if the lookup of the other fails", async () => {
    const failure = Object.assign(new Error("no"), { code: "ESERVFAIL" });
    const failing: Dns = {
      ...dns,
      resolveSrv: (name) =>
        name.includes("-ssl") ? Promise.reject(failure) : dns.resolveSrv(name),
    };
    assert.equal((await findByDns(member(1), blue, failing)).members.size, 3);
    const none = findByDns(member(1), { ...blue, service: "" }, failing);
    await assert.rejects(none, /_etcd-server-ssl._tcp.example.org cannot be resolved/);
  });

  it("tries the search domains in the order of resolv.conf", () => {
    const pod = "# search no\ndomain old\nsearch a.svc svc\noptions timeout:1 ndots:3\n";
    assert.deepEqual(namesToTry("x.y.z", pod, "m.own"), ["x.y.z.a.svc", "x.y.z.svc", "x.y.z"]);
    assert.deepEqual(namesToTry("w.x.y.z", pod, "m").slice(0, 2), ["w.x.y.z", "w.x.y.z.a.svc"]);
    assert.deepEqual(namesToTry("x.y.", pod, "m"), ["x.y."]);
    assert.deepEqual(namesToTry("x.y", "", "m.own.org"), ["x.y", "x.y.own.org"]);
    assert.deepEqual(namesToTry("x.y", "search .", "m.own.org"), ["x.y"]);
  });

  it("fails if there is no record, or if none points to this member", async () => {
    const none = { ...blue, service: "" };
    await assert.rejects(findByDns(member(1), none, dns), /found no record _etcd-server-ssl/);
    await assert.rejects(findByDns(member(9), blue, dns), /no record points to http:\/\/10.0.0.9/);
  });
});
