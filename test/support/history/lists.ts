/** Reads all keys with a prefix in each of the ways that the API has. The history keeps only checksums of the values. */
import { crc32 } from "node:zlib";
import {
  type RangeRequest,
  rangeRequest,
  type RangeResponse,
  txnRequest,
} from "../../../src/api/gen/kv.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import type { Client, Endpoint } from "./client.ts";
import type { History } from "./history.ts";
import { prefixRange } from "./requests.ts";
import { type Row, toRow } from "./state.ts";

export const LIST_FORMS = ["range", "range stream", "transaction"] as const;

export interface List {
  readonly prefix: string;
  readonly form: (typeof LIST_FORMS)[number];
  readonly isSerializable: boolean;
  /** The client cancels the call after this time. */
  readonly timeoutMs: number;
}

type Failure = "canceled" | "failed";

export async function readList(
  client: Client,
  history: History,
  member: Endpoint,
  list: List,
): Promise<"answered" | Failure> {
  const { prefix, form, isSerializable } = list;
  const operation = history.begin(`${form} of ${prefix} at ${member.name}`, client.now(), {
    isSerializable,
  });
  const response = await send(client, member, list);
  if (typeof response === "string") return response;
  const received = summarize(response.kvs.map(toRow));
  history.end(operation, client.now(), {
    revision: response.header?.revision ?? 0,
    wrote: false,
    after: (state) => {
      const expected = summarize(state.withPrefix(prefix));
      return received === expected ? null : `${received} instead of ${expected}`;
    },
  });
  return "answered";
}

export function summarize(rows: readonly Row[]): string {
  return rows.map(({ key, mod, value }) => `${key}@${mod}=${crc32(value)}`).join(" ");
}

async function send(
  client: Client,
  member: Endpoint,
  { prefix, form, isSerializable, timeoutMs }: List,
): Promise<Pick<RangeResponse, "header" | "kvs"> | Failure> {
  const range = rangeRequest({ ...prefixRange(prefix), serializable: isSerializable });
  if (form === "range stream") return await stream(client, member, range, timeoutMs);
  const txn = txnRequest({ success: [{ request: { kind: "requestRange", value: range } }] });
  const answer = await (form === "range"
    ? client.call(member, KV.range, range, timeoutMs)
    : client.call(member, KV.txn, txn, timeoutMs));
  if (answer.kind === "error") return answer.code === "late" ? "canceled" : "failed";
  if ("kvs" in answer.response) return answer.response;
  const { header, responses } = answer.response;
  const only = responses[0]?.response;
  return { header, kvs: only?.kind === "responseRange" ? only.value.kvs : [] };
}

function stream(
  client: Client,
  member: Endpoint,
  range: RangeRequest,
  timeoutMs: number,
): Promise<RangeResponse | Failure> {
  const { promise, resolve } = Promise.withResolvers<RangeResponse | Failure>();
  const kvs: RangeResponse["kvs"] = [];
  const call = client.stream(member, KV.rangeStream, range, {
    onMessage: ({ rangeResponse }) => {
      kvs.push(...(rangeResponse?.kvs ?? []));
      // Only the last message has a header.
      if (rangeResponse?.header != null) resolve({ ...rangeResponse, kvs });
    },
    onEnd: () => resolve("failed"),
  });
  void client.sleep(timeoutMs).then(() => {
    call.cancel();
    resolve("canceled");
  });
  return promise;
}
