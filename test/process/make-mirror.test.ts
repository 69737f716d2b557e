/** `quorate ctl make-mirror` from one prefix of a real member to another. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { PATIENT } from "../support/patient.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { withMembers } from "../support/members.ts";

it("mirrors a revision that deletes a key and writes it again", () =>
  withMembers(1, [], async (cluster) => {
    const { endpoints } = cluster;
    await using client = new Client({ endpoints: [endpoints], ...PATIENT });
    for (const key of ["source/a", "source/b"]) await client.kv.put(key, "old");
    const success = [
      { request_delete_range: { key: btoa("source/"), range_end: btoa("\0") } },
      { request_put: { key: btoa("source/a"), value: btoa("new") } },
    ];
    const request = { method: "POST", body: JSON.stringify({ success }) };
    assert.ok((await fetch(`${cluster.member(0).httpUrl}/v3/kv/txn`, request)).ok);
    await client.kv.put("source/c", "last");

    const stop = new AbortController();
    const flags = [
      `--endpoints=${endpoints}`,
      "--prefix=source/",
      "--dest-prefix=copy/",
      "--rev=2",
    ];
    let failure: string | null = null;
    const mirror = command(["ctl", "make-mirror", ...flags, endpoints], { signal: stop.signal });
    void mirror.then(({ stderr }) => (failure = stderr));
    const valueOf = async (key: string) => (await client.kv.get(key))?.text;
    await until(
      "the last key",
      60_000,
      async () => failure !== null || !!(await valueOf("copy/c")),
    );
    assert.equal(failure, null);
    stop.abort();
    await mirror;
    assert.deepEqual([await valueOf("copy/a"), await valueOf("copy/b")], ["new", undefined]);
  }));
