/** A new member computes its ID, or finds it in the member list of a running cluster. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import {
  bootstrapNew,
  checkAdvertised,
  findMembership,
  type MembershipLookup,
} from "../../../../../node/server/boot/bootstrap.ts";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { peerDialer } from "../../../../../node/replica/peer/dialer.ts";
import type { Credentials } from "../../../../../node/base/tls/credentials.ts";
import { Peer } from "../../../../../src/api/gen/methods.ts";
import { encodeDescribeResponse } from "../../../../../src/api/gen/peer.ts";
import type { Member } from "../../../../../src/api/gen/cluster.ts";
import { defaultLimits } from "../../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../../src/grpc/server.ts";
import { Scene } from "../../base/tls/fixture.ts";

const OWN = "127.0.0.1:7001";
const CLUSTER = 77n;

let scene: Scene;
let credentials: Credentials;
beforeEach(async () => {
  scene = new Scene();
  credentials = await scene.opened(scene.peerSettings("--peer-allow-plaintext"));
});
afterEach(() => scene.close());

/** Starts a server, with TLS and without, that lists a member 5 with these peer URLs. Resolves with its port. */
async function memberThatNames(...peerUrls: readonly string[]): Promise<number> {
  const member: Member = { id: 5n, name: "", peerUrls, clientUrls: [], isLearner: true };
  const server = new GrpcServer({
    router: new Map([
      [
        Peer.describe.path,
        {
          kind: "unary",
          handle: (call) =>
            call.reply(
              encodeDescribeResponse({
                padding: Buffer.alloc(0),
                clusterId: CLUSTER,
                memberId: 1n,
                incarnation: 1n,
                members: [member],
                version: "",
                clusterVersion: "",
                protocolMin: 1,
                protocolMax: 1,
                leader: 1n,
                raftAppliedIndex: 1,
              }),
            ),
          onCancel: null,
        },
      ],
    ]),
    http: null,
    limits: defaultLimits,
    observer: null,
    onError: assert.ifError,
  });
  scene.open.push(server);
  const terms = credentials.listenerOptions(server, true);
  return (await server.listen({ host: "127.0.0.1", port: 0 }, terms)).port;
}

async function search(url: string, own: string): Promise<MembershipLookup> {
  const request = { urls: [url], own: new Set([own]), clusterId: CLUSTER };
  return await findMembership(request, peerDialer(credentials));
}

describe("a member that joins a cluster", () => {
  it("connects to each member with the scheme of its URL", async () => {
    const port = await memberThatNames(`http://${OWN}`);
    const { plaintext } = credentials;
    assert.equal((await search(`https://127.0.0.1:${port}`, `http://${OWN}`)).kind, "found");
    assert.equal(plaintext.accepted, 0);
    assert.equal((await search(`http://127.0.0.1:${port}`, `http://${OWN}`)).kind, "found");
    assert.equal(plaintext.accepted, 1);
  });

  it("is identified by the host and port of its peer URL, whatever the scheme", async () => {
    const port = await memberThatNames("https://127.0.0.1:7000", `https://${OWN}`);
    for (const scheme of ["http", "https"]) {
      const lookup = await search(`https://127.0.0.1:${port}`, `${scheme}://${OWN}`);
      assert.ok(lookup.kind === "found");
      assert.equal(lookup.bootstrap.identity.memberId, 5n);
    }
    const other = await search(`https://127.0.0.1:${port}`, "https://127.0.0.1:7002");
    assert.ok(other.kind === "missing" && other.answered);
    assert.match(other.reason, /does not list the peer URLs of this member/);
  });

  it("does not take the ID of a member that it knows as another, whatever their names resolve to", async () => {
    const url = `http://127.0.0.1:${await memberThatNames("http://localhost:7001")}`;
    assert.equal((await search(url, `http://${OWN}`)).kind, "found");
    const urls = [url, "http://localhost:7001"];
    const request = { urls, own: new Set([`http://${OWN}`]), clusterId: CLUSTER };
    // Both URLs reach the one server.
    const dial = () => peerDialer(credentials)([url]);
    assert.equal((await findMembership(request, dial)).kind, "missing");
  });
});

describe("a member of a new cluster", () => {
  it("computes the IDs and peer URLs that released versions do, however the URLs are spelled", () => {
    const cluster = [
      "a=http://Kv-A:2380",
      "b=HTTP://[FD00:0::01]:080/",
      "b=http://127.1:2380",
      "c=https://u@Bücher.example:02380",
    ];
    const config = loadConfig(["--name=a", `--initial-cluster=${cluster.join(",")}`], {});
    const { identity, members } = bootstrapNew(config);
    assert.equal(identity.clusterId, 0x9501_9052_ddd5_40b6n);
    assert.deepEqual(
      members?.map(({ id, peerUrls }) => [id.toString(16), ...peerUrls]),
      [
        ["d97f4dc70f55cda5", "http://kv-a:2380"],
        ["249188895cfcfef9", "http://[fd00::1]:80", "http://127.0.0.1:2380"],
        ["fcab911999666971", "https://xn--bcher-kva.example:2380"],
      ],
    );
  });

  it("must advertise the place where --initial-cluster has it", async () => {
    const check = (url: string): Promise<void> =>
      checkAdvertised(loadConfig([`--initial-cluster=default=${url}`], {}), null);
    await check("http://127.0.0.1:2380");
    for (const url of ["http://127.0.0.2:2380", "http://localhost:2381", "https://localhost:2380"])
      await assert.rejects(check(url), /is http:\/\/localhost:2380: make them equal$/);
  });
});
