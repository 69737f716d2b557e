/** A client that asks each member as soon as it has started again, when it is most likely to answer from an earlier state. */
import { rangeRequest } from "../../../../src/api/gen/kv.ts";
import { KV, Watch } from "../../../../src/api/gen/methods.ts";
import { watchCreateRequest } from "../../../../src/api/gen/watch.ts";
import type { Client } from "../../../support/history/client.ts";
import { bytes } from "../../../support/history/requests.ts";
import type { Member } from "./member.ts";

const KEY = bytes("key/0");
const TIMEOUT_MS = 2_000;
const ATTEMPTS = 20;

/** `SimulatedClient` checks the headers of the answers. `more` sends further requests at the same moments. */
export async function askAfterStart(
  client: Client,
  member: Member,
  more: () => void,
): Promise<void> {
  const range = rangeRequest({ key: KEY, serializable: true });
  const create = { kind: "createRequest" as const, value: watchCreateRequest({ key: KEY }) };
  const ignore = { onMessage: () => {}, onEnd: () => {} };
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    await client.sleep(2 * attempt);
    const watch = client.stream(member, Watch.watch, { requestUnion: create }, ignore);
    void client.sleep(TIMEOUT_MS / 10).then(() => watch.cancel());
    more();
    const answer = await client.call(member, KV.range, range, TIMEOUT_MS);
    if (answer.kind === "ok" || answer.code !== "refused") return;
  }
}
