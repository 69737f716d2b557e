/** A large delete on a real member with a small budget for responses, as its watchers see it. */
import assert from "node:assert/strict";
import { on } from "node:events";
import { it } from "node:test";
import { MemberClient } from "../support/client.ts";
import { Cluster } from "../support/cluster.ts";

const KEYS = 12_000;
const PREFIX = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
const keyOf = (at: number): string => `k${100_000 + at}`.padEnd(100, "-");

interface Response {
  readonly events: readonly { readonly kv: { readonly key: Buffer } }[];
  readonly fragment: boolean;
}

/** Creates a watcher. The returned function resolves with the fragments of its next response. */
async function watch(client: MemberClient, options: object): Promise<() => Promise<Response[]>> {
  const stream = client.open("Watch/Watch").on("error", () => {});
  const responses = on(stream, "data");
  stream.write({ createRequest: { ...PREFIX, ...options } });
  await responses.next();
  return async () => {
    const fragments: Response[] = [];
    for await (const [response] of responses) {
      fragments.push(response as Response);
      if (!(response as Response).fragment) break;
    }
    stream.cancel();
    return fragments;
  };
}

it("a large delete arrives whole or in fragments, even if it exceeds the response budget", async (t) => {
  const flags = ["--response-budget-bytes=2000000", "--max-request-bytes=100000"];
  const cluster = await Cluster.start({ product: "quorate", members: 1, flags });
  const client = new MemberClient(cluster.member(0).endpoint);
  t.after(() => client.close());
  await cluster.use(async () => {
    const keys = Array.from({ length: KEYS }, (_, at) => keyOf(at));
    for (let from = 0; from < KEYS; from += 100) {
      const success = keys
        .slice(from, from + 100)
        .map((key) => ({ requestPut: { key: Buffer.from(key) } }));
      await client.call("KV/Txn", { success }, 30_000);
    }
    const requests = [{}, { fragment: true }, { prevKv: true }];
    const watchers = await Promise.all(requests.map(async (options) => watch(client, options)));
    await client.call("KV/DeleteRange", PREFIX, 30_000);
    const [whole = [], fragments = [], tooLarge = []] = await Promise.all(
      watchers.map(async (next) => next()),
    );
    for (const responses of [whole, fragments, tooLarge])
      assert.deepEqual(
        responses.flatMap(({ events }) => events.map(({ kv }) => String(kv.key))),
        keys,
      );
    assert.deepEqual([whole.length, fragments.length, tooLarge.length], [1, 3, 1]);
  });
});
