import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { it } from "node:test";
import { promisify } from "node:util";
import { withMembers } from "../support/members.ts";

it("the peer port answers any number of PINGs on a connection without calls", async () => {
  await withMembers(1, [], async (cluster) => {
    const session = connect(cluster.member(0).peerUrl).on("error", () => {});
    try {
      await once(session, "connect");
      for (let count = 0; count < 10; count++) await promisify(session.ping.bind(session))();
      assert.equal(session.closed, false);
    } finally {
      session.destroy();
    }
  });
});
