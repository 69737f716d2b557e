/** Large JSON replies take turns at the main thread. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { toLongJson, writeLongBody } from "../../../../../../node/server/http/gateway/rendering.ts";
import { encodeRangeResponse, rangeResponse } from "../../../../../../src/api/gen/kv.ts";
import { keyValue } from "../../../../../../src/api/gen/mvcc.ts";
import { MESSAGES } from "../../../../../../src/api/gen/registry.ts";
import { assertDefined } from "../../../../../../src/base/assert.ts";
import { copyBytes } from "../../../../../../src/base/bytes.ts";
import type { HttpStream } from "../../../../../../src/grpc/service.ts";

it("a host with many large replies gets no more turns than a host with one", async () => {
  const type = assertDefined(MESSAGES["RangeResponse"], "a message");
  const kvs = Array.from({ length: 8 }, () => keyValue({ value: new Uint8Array(100_000) }));
  const bytes = copyBytes(encodeRangeResponse(rangeResponse({ kvs })));
  const writers: string[] = [];
  const send = (host: string, port: number): Promise<void> => {
    const stream = {
      write: (_part: Uint8Array): void => void writers.push(host),
      onDrained: (_limitBytes: number, callback: () => void): void => callback(),
    } as HttpStream;
    const caller = { remoteAddress: `${host}:${port}`, certificate: null, header: () => undefined };
    return writeLongBody({ stream, caller }, toLongJson(type, bytes));
  };
  const sent = [...Array.from({ length: 8 }, (_, port) => send("heavy", port)), send("light", 1)];
  await Promise.all(sent);
  // The first part of each reply is written at once.
  writers.splice(0, sent.length);
  const untilLightIsDone = writers.slice(0, writers.lastIndexOf("light") + 1);
  const lightParts = untilLightIsDone.filter((host) => host === "light").length;
  assert.ok(lightParts > 1);
  assert.equal(untilLightIsDone.length - lightParts, lightParts);
});
