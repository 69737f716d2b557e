/** `/members` and `/version` on a peer port that certificates protect. */
import assert from "node:assert/strict";
import { request, type RequestOptions } from "node:https";
import { connect } from "node:http2";
import { it } from "node:test";
import { Cluster } from "../support/cluster.ts";
import { scratch } from "../support/fixtures/offline.ts";
import { issue, newAuthority, Pki } from "../support/tls.ts";

/** Resolves with the status over HTTP/1.1 and over HTTP/2, or with "rejected". */
function statusesOf(url: string, options: RequestOptions): Promise<unknown[]> {
  const overHttp1 = new Promise((resolve) => {
    request(url, { ...options, agent: false }, (answer) => resolve(answer.resume().statusCode))
      .on("error", () => resolve("rejected"))
      .end();
  });
  const session = connect(url, options).on("error", () => {});
  const overHttp2 = new Promise((resolve) => {
    session
      .request({ ":path": new URL(url).pathname })
      .on("response", (headers) => resolve(headers[":status"]))
      .on("error", () => {})
      .on("close", () => resolve("rejected"));
  });
  return Promise.all([overHttp1, overHttp2]).finally(() => session.destroy());
}

it("the peer port answers HTTP only to callers that it would accept as peers", async () => {
  using folder = scratch();
  const tls = new Pki(folder.path);
  const flags = ["--peer-cert-allowed-cn=peer"];
  await using cluster = await Cluster.start({ product: "quorate", members: 1, tls, flags });
  const foreign = issue(newAuthority("other"), { commonName: "peer", uses: ["client"] });
  for (const path of ["/members", "/version"]) {
    const url = cluster.member(0).peerUrl + path;
    const ask = (pair: { certificate: string; key: string } | null): Promise<unknown[]> =>
      statusesOf(url, { ca: tls.trusted, cert: pair?.certificate, key: pair?.key });
    assert.deepEqual(await ask(tls.peer), [200, 200]);
    for (const pair of [null, foreign, tls.client])
      assert.deepEqual(await ask(pair), ["rejected", "rejected"]);
    await assert.rejects(fetch(url.replace("https:", "http:")));
  }
});
