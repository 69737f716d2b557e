/** The requests of clients, with what their replies say about the state. */
import type { MethodSpec } from "../../../src/api/method.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  type TxnRequest,
  type TxnResponse,
  compactionRequest,
  deleteRangeRequest,
  putRequest,
  rangeRequest,
} from "../../../src/api/gen/kv.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import type { ResponseHeader } from "../../../src/api/gen/header.ts";
import { check } from "./violation.ts";
import type { Client, Endpoint } from "./client.ts";
import type { History, Operation, Reply } from "./history.ts";
import { areSame, describe, isSame, type Row, type State, toRow } from "./state.ts";

const TIMEOUT_MS = 4_000;

/** A request as it was sent, with its reply; null without one. */
export interface Exchange {
  /** The path of the method. */
  readonly method: string;
  readonly request: PutRequest | RangeRequest | DeleteRangeRequest | TxnRequest;
  readonly response: PutResponse | RangeResponse | DeleteRangeResponse | TxnResponse | null;
  readonly beganMs: number;
  readonly endedMs: number;
}

interface Parts<Response> {
  readonly name: string;
  readonly isSerializable?: boolean;
  readonly values?: readonly string[];
  readonly deletes?: string;
  /** Called for a reply without an error. */
  readonly read: (response: Response) => Reply;
}

export class Requests {
  readonly #client: Client;
  readonly #history: History;
  /** Transactions with many writes that were acknowledged, and malformed requests that were refused. */
  large = 0;
  malformed = 0;
  /** Makes every value unique. */
  #values = 0;
  /** Returns the least length of the next value. */
  valueBytes: () => number = () => 0;
  readonly #record: (exchange: Exchange) => void;

  constructor(client: Client, history: History, record: (exchange: Exchange) => void = () => {}) {
    this.#client = client;
    this.#history = history;
    this.#record = record;
  }

  newValue(): string {
    const name = `v${++this.#values}`;
    return name.padEnd(this.valueBytes(), `.${name}`);
  }

  /** Resolves with the revision; null without an answer. */
  async put(
    member: Endpoint,
    key: string,
    lease = 0n,
    withPrevious = false,
  ): Promise<number | null> {
    const value = this.newValue();
    const request = putRequest({
      key: bytes(key),
      value: bytes(value),
      lease,
      prevKv: withPrevious,
    });
    return await this.#send(member, KV.put, request, {
      name: `put ${key}=${value}`,
      values: [value],
      read: ({ header, prevKv }) => ({
        revision: revisionOf(header),
        wrote: true,
        before: (state) =>
          withPrevious ? differs(prevKv === null ? null : toRow(prevKv), state.get(key)) : null,
        after: (state) => (state.get(key)?.value === value ? null : describe(state.get(key))),
      }),
    });
  }

  async get(member: Endpoint, key: string, isSerializable: boolean): Promise<Row | null> {
    let found: Row | null = null;
    const request = rangeRequest({ key: bytes(key), serializable: isSerializable });
    await this.#send(member, KV.range, request, {
      name: `${isSerializable ? "serializable " : ""}get ${key}`,
      isSerializable,
      read: ({ header, kvs }) => {
        const [only] = kvs;
        found = only === undefined ? null : toRow(only);
        const row = found;
        return {
          revision: revisionOf(header),
          wrote: false,
          after: (state) => differs(row, state.get(key)),
        };
      },
    });
    return found;
  }

  /** Reads all keys with a prefix, at an earlier revision if one is given. */
  async list(member: Endpoint, prefix: string, at = 0): Promise<void> {
    const request = rangeRequest({ ...prefixRange(prefix), revision: at });
    await this.#send(member, KV.range, request, {
      name: `list ${prefix}${at === 0 ? "" : ` at ${at}`}`,
      read: ({ header, kvs }) => {
        const rows = kvs.map(toRow);
        const matches = (state: State): string | null =>
          areSame(rows, state.withPrefix(prefix))
            ? null
            : `${rows.map(describe).join(", ")} instead of ${state.withPrefix(prefix).map(describe).join(", ")}`;
        const revision = revisionOf(header);
        if (at === 0) return { revision, wrote: false, after: matches };
        // The content belongs to the earlier revision, the order of the reply to the current one.
        const past = this.#history.begin(`list ${prefix} at ${at}`, 0, { isSerializable: true });
        this.#history.end(past, Infinity, { revision: at, wrote: false, after: matches });
        return { revision, wrote: false };
      },
    });
  }

  async delete(member: Endpoint, key: string): Promise<void> {
    const request = deleteRangeRequest({ key: bytes(key), prevKv: true });
    await this.#send(member, KV.deleteRange, request, {
      name: `delete ${key}`,
      deletes: key,
      read: ({ header, deleted, prevKvs }) => {
        const [only] = prevKvs;
        const row = only === undefined ? null : toRow(only);
        const matches = (state: State): string | null => differs(row, state.get(key));
        const revision = revisionOf(header);
        return deleted > 0
          ? { revision, wrote: true, before: matches }
          : { revision, wrote: false, after: matches };
      },
    });
  }

  /** Puts `key` if it was last modified at `expected`, 0 if it must not exist; reads it otherwise. */
  async replace(member: Endpoint, key: string, expected: number): Promise<void> {
    const value = this.newValue();
    const condition: Compare = {
      key: bytes(key),
      rangeEnd: bytes(""),
      result: CompareResult.equal,
      target: CompareTarget.mod,
      targetUnion: { kind: "modRevision", value: expected },
    };
    const put: RequestOp = {
      request: { kind: "requestPut", value: putRequest({ key: bytes(key), value: bytes(value) }) },
    };
    const get: RequestOp = {
      request: { kind: "requestRange", value: rangeRequest({ key: bytes(key) }) },
    };
    const request = { compare: [condition], success: [put], failure: [get] };
    await this.#send(member, KV.txn, request, {
      name: `replace ${key}@${expected}=${value}`,
      values: [value],
      read: ({ header, succeeded, responses }) => {
        const revision = revisionOf(header);
        const holds = (state: State): boolean => (state.get(key)?.mod ?? 0) === expected;
        if (succeeded) {
          return {
            revision,
            wrote: true,
            before: (state) => (holds(state) ? null : `replaced ${describe(state.get(key))}`),
          };
        }
        const response = responses[0]?.response;
        const [only] = response?.kind === "responseRange" ? response.value.kvs : [];
        const row = only === undefined ? null : toRow(only);
        return {
          revision,
          wrote: false,
          after: (state) =>
            holds(state) ? `rejected ${describe(state.get(key))}` : differs(row, state.get(key)),
        };
      },
    });
  }

  /** Puts all keys, which must differ, in one transaction. Half of them are in a nested one. */
  async putAll(member: Endpoint, keys: readonly string[]): Promise<void> {
    const values = keys.map(() => this.newValue());
    const puts = keys.map((key, at): RequestOp => {
      const put = putRequest({ key: bytes(key), value: bytes(values[at] ?? "") });
      return { request: { kind: "requestPut", value: put } };
    });
    const half = puts.length >> 1;
    const nested: TxnRequest = { compare: [], success: puts.slice(half), failure: [] };
    const inner: RequestOp = { request: { kind: "requestTxn", value: nested } };
    const request = { compare: [], success: [...puts.slice(0, half), inner], failure: [] };
    await this.#send(member, KV.txn, request, {
      name: `put ${keys.length} keys from ${keys[0]}=${values[0]} on`,
      values,
      read: ({ header }) => {
        this.large++;
        return {
          revision: revisionOf(header),
          wrote: true,
          after: (state) => {
            const missing = keys.find((key, at) => state.get(key)?.value !== values[at]);
            return missing === undefined ? null : `${missing} has another value`;
          },
        };
      },
    });
  }

  /** Sends a put without its last byte, which no member may take for a request. */
  async sendMalformed(member: Endpoint, key: string): Promise<void> {
    const method: typeof KV.put = {
      ...KV.put,
      encodeRequest: (request) => KV.put.encodeRequest(request).subarray(0, -1),
    };
    const request = putRequest({ key: bytes(key), value: bytes("malformed") });
    const answer = await this.#client.call(member, method, request, TIMEOUT_MS);
    check(answer.kind === "error", "a malformed request is refused", () => member.name);
    this.malformed++;
  }

  /** Resolves with whether the compaction was acknowledged. */
  async compact(member: Endpoint, revision: number): Promise<boolean> {
    const request = compactionRequest({ revision });
    return (await this.#client.call(member, KV.compact, request, TIMEOUT_MS)).kind === "ok";
  }

  async #send<
    Request extends NonNullable<Exchange["request"]>,
    Response extends NonNullable<Exchange["response"]>,
  >(
    member: Endpoint,
    method: MethodSpec<Request, Response>,
    request: Request,
    { name, deletes, read, ...parts }: Parts<Response>,
  ): Promise<number | null> {
    const operation: Operation = this.#history.begin(
      `${name} at ${member.name}`,
      this.#client.now(),
      { ...parts, mayDelete: (key) => key === deletes },
    );
    const answer = await this.#client.call(member, method, request, TIMEOUT_MS);
    this.#record({
      method: method.path,
      request,
      response: answer.kind === "ok" ? answer.response : null,
      beganMs: operation.beganMs,
      endedMs: this.#client.now(),
    });
    if (answer.kind === "error") return null;
    const reply = read(answer.response);
    this.#history.end(operation, this.#client.now(), reply);
    return reply.revision;
  }
}

export function bytes(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

/** All keys that begin with `prefix`, which must not be empty. */
export function prefixRange(prefix: string): { key: Uint8Array; rangeEnd: Uint8Array } {
  const last = prefix.charCodeAt(prefix.length - 1);
  return {
    key: bytes(prefix),
    rangeEnd: bytes(prefix.slice(0, -1) + String.fromCharCode(last + 1)),
  };
}

function revisionOf(header: ResponseHeader | null): number {
  return header?.revision ?? 0;
}

function differs(replied: Row | null, actual: Row | null): string | null {
  return isSame(replied, actual) ? null : `${describe(replied)} instead of ${describe(actual)}`;
}
