/**
 * Puts over plain HTTP/2, for tests that time them. With grpc-js, the client takes more CPU than a member, and its delays hide
 * those of the members.
 */
import assert from "node:assert/strict";
import { type ClientHttp2Session, type IncomingHttpHeaders, connect } from "node:http2";
import { decodePutResponse, encodePutRequest, putRequest } from "../../src/api/gen/kv.ts";
import { codeOfStatus } from "../../src/api/api-errors.ts";
import { isOutcomeUnknown } from "../../src/client/retry.ts";
import { MESSAGE_PREFIX_BYTES } from "../../src/grpc/frame.ts";
import { message } from "./raw-client.ts";
import type { WriterOptions } from "./writer.ts";

const HEADERS = {
  ":method": "POST",
  ":path": "/etcdserverpb.KV/Put",
  "content-type": "application/grpc",
  te: "trailers",
};

/** Uses the endpoints in turn. Their members must stay up: it does not reconnect, and a connection error ends the process. */
export function lightPut(
  endpoints: readonly string[],
  timeoutMs: number,
): NonNullable<WriterOptions["put"]> {
  const sessions = endpoints.map((endpoint) =>
    connect(`http://${endpoint}`).on("error", (cause) => {
      throw new Error(`the connection to ${endpoint} failed`, { cause });
    }),
  );
  let turn = 0;
  return async (key, value) => {
    const session = sessions[turn++ % sessions.length];
    assert.ok(session !== undefined);
    const request = putRequest({ key: Buffer.from(key), value: Buffer.from(value) });
    const { header } = decodePutResponse(await call(session, encodePutRequest(request), timeoutMs));
    assert.ok(header !== null);
    return header;
  };
}

function call(
  session: ClientHttp2Session,
  request: Uint8Array,
  timeoutMs: number,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const stream = session.request(HEADERS);
    const timer = setTimeout(() => stream.destroy(new Error("the put timed out")), timeoutMs);
    const chunks: Buffer[] = [];
    // A call that fails at once has its status in the response's headers, and no trailers.
    let last: IncomingHttpHeaders = {};
    stream.on("response", (headers) => (last = headers));
    stream.on("trailers", (trailers: IncomingHttpHeaders) => (last = trailers));
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    stream.on("error", (error: Error) => reject(Object.assign(error, { outcomeUnknown: true })));
    stream.on("close", () => {
      clearTimeout(timer);
      if (last["grpc-status"] === "0")
        resolve(Buffer.concat(chunks).subarray(MESSAGE_PREFIX_BYTES));
      else reject(errorOf(last));
    });
    stream.end(message(request));
  });
}

/** The writer needs to know whether the put was rejected, since such a put must not be stored. */
function errorOf(headers: IncomingHttpHeaders): Error {
  const code = codeOfStatus(Number(headers["grpc-status"])) ?? "unknown";
  const text = decodeURIComponent(String(headers["grpc-message"] ?? "the put ended early"));
  const outcomeUnknown = isOutcomeUnknown("write", { code, text, sent: true });
  return Object.assign(new Error(text), { outcomeUnknown });
}
