/** A client with the headers of etcd's Go client that repeats nothing by itself, so that each attempt shows. */
import { once } from "node:events";
import { type ClientHttp2Stream, connect, constants } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import {
  encodePutRequest,
  encodeRangeRequest,
  putRequest,
  rangeRequest,
} from "../../src/api/gen/kv.ts";
import {
  decodeWatchResponse,
  encodeWatchRequest,
  watchCreateRequest,
} from "../../src/api/gen/watch.ts";
import type { Member } from "../support/cluster.ts";

/** etcd's client repeats a write only after this error. */
export const AGAIN = "there is no connection available";

export class Connection implements Disposable {
  readonly #url;
  #session;
  readonly #headers;
  readonly #sessions = [];
  /** How often the member has asked for a new connection. The next call then opens one. */
  goaways = 0;

  constructor(member: Member, headers: Record<string, string> = {}) {
    this.#url = member.clientUrl;
    this.#headers = { "user-agent": "grpc-go/1.84.0", "client-api-version": "3.7", ...headers };
  }

  /** `ended` is "refused", "ok", or the text of the error. */
  open(
    method: string,
    message: Uint8Array,
    isLast = true,
  ): { stream: ClientHttp2Stream; ended: Promise<string> } {
    const frame = Buffer.concat([Buffer.alloc(5), message]);
    frame.writeUInt32BE(message.length, 1);
    const stream = this.#connect().request({
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
      ...this.#headers,
    });
    const { promise: ended, resolve } = Promise.withResolvers<string>();
    const onStatus = (headers: Record<string, unknown>): void => {
      if (headers["grpc-status"] === undefined) return;
      resolve(headers["grpc-status"] === "0" ? "ok" : String(headers["grpc-message"]));
    };
    stream.on("response", onStatus).on("trailers", onStatus).resume();
    stream.on("error", (error) =>
      resolve(stream.rstCode === constants.NGHTTP2_REFUSED_STREAM ? "refused" : error.message),
    );
    stream.write(frame);
    if (isLast) stream.end();
    return { stream, ended };
  }

  put(key: string, bytes = 1): Promise<string> {
    const request = putRequest({ key: Buffer.from(key), value: Buffer.alloc(bytes) });
    return this.open("KV/Put", encodePutRequest(request)).ended;
  }

  get(serializable: boolean): Promise<string> {
    const request = rangeRequest({ key: Buffer.from("k"), serializable });
    return this.open("KV/Range", encodeRangeRequest(request)).ended;
  }

  /** Resolves once the watcher exists, or the stream has ended. `revisions` has that of each response. */
  async watch(
    progressNotify = false,
    startRevision = 0,
  ): Promise<{ ended: Promise<string>; revisions: number[] }> {
    const value = watchCreateRequest({ key: Buffer.from("quiet"), progressNotify, startRevision });
    const request = encodeWatchRequest({ requestUnion: { kind: "createRequest", value } });
    const { stream, ended } = this.open("Watch/Watch", request);
    const revisions: number[] = [];
    stream.on("data", (data: Buffer) =>
      revisions.push(decodeWatchResponse(data.subarray(5)).header?.revision ?? 0),
    );
    await Promise.race([once(stream, "data").catch(() => {}), ended]);
    return { ended, revisions };
  }

  [Symbol.dispose](): void {
    for (const session of this.#sessions) session.destroy();
  }

  #connect() {
    if (this.#session?.closed === false) return this.#session;
    this.#session = connect(this.#url).on("error", () => {});
    this.#sessions.push(this.#session.once("goaway", () => this.goaways++));
    return this.#session;
  }
}

/** How a stream has ended, or "open" if it has not for a moment. */
export const outcomeOf = (ended: Promise<string>): Promise<string> =>
  Promise.race([ended, sleep(300, "open")]);
