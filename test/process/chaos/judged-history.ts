/** Lets etcd's own model judge the requests of a run (`judge/main.go`). */
import { spawnSync } from "node:child_process";
import type { Compare, RequestOp, TxnResponse } from "../../../src/api/gen/kv.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import type { KeyValue } from "../../../src/api/gen/mvcc.ts";
import type { Exchange } from "../../support/history/requests.ts";
import type { History } from "../../support/history/history.ts";
import { check } from "../../support/history/violation.ts";
import { tool } from "../../support/tools.ts";

/** Later than every other time of a run: a request without an answer may take effect at any time. */
const NEVER = Number.MAX_SAFE_INTEGER;
const MICROSECONDS = 1_000;

interface Judged {
  readonly Call: number;
  readonly Return: number;
  readonly Request: object;
  readonly Response: object;
}

/** Throws if the model does not allow the history. */
export function judge(exchanges: readonly Exchange[], history: History): void {
  const input = toJudgedHistory(exchanges, history).join("\n");
  const { status, stdout, stderr } = spawnSync(tool("judge"), { input });
  const facts = (): string => `${String(stdout)}${String(stderr).slice(-1000)}`;
  check(status === 0, "etcd's model allows the history", facts);
}

/**
 * The lines of the judge's input. Reads that may be old are left out, since the model only knows the newest state. Which requests
 * without an answer took effect, and when, is known from the changes that watchers saw.
 */
function toJudgedHistory(exchanges: readonly Exchange[], history: History): string[] {
  const revisions = new Map<string, number>();
  const deletions = new Map<string, number[]>();
  /** Revisions at which an answered request has deleted a key. */
  const answered = new Set(
    exchanges.map(({ response }) =>
      response !== null && "deleted" in response && response.deleted > 0
        ? response.header?.revision
        : 0,
    ),
  );
  const keys = new Set<string>();
  for (let revision = 2; revision <= history.last; revision++) {
    for (const { key, row } of history.changesAt(revision)) {
      keys.add(key);
      if (row !== null) revisions.set(row.value, revision);
      else if (!answered.has(revision))
        deletions.set(key, [...(deletions.get(key) ?? []), revision]);
    }
  }
  const judged = exchanges.flatMap((exchange): Judged[] => {
    const { request, beganMs, endedMs, response } = exchange;
    const shape = shapeOf(exchange);
    if (shape === null) return [];
    const Call = Math.round(beganMs * MICROSECONDS);
    if (response !== null) {
      const Return = Math.round(endedMs * MICROSECONDS);
      return [{ Call, Return, Request: shape, Response: answerOf(exchange) }];
    }
    const revision =
      "value" in request
        ? revisions.get(text(request.value))
        : "success" in request
          ? revisions.get(valueOf(request.success))
          : "prevKv" in request
            ? deletions.get(text(request.key))?.shift()
            : undefined;
    if (revision === undefined) return [];
    const Response = { Persisted: true, PersistedRevision: revision };
    return [{ Call, Return: NEVER, Request: shape, Response }];
  });
  return [JSON.stringify([...keys]), ...judged.map((each) => JSON.stringify(each))];
}

function shapeOf({ method, request }: Exchange): object | null {
  if (method === KV.put.path && "value" in request)
    return { Type: "txn", Txn: { OperationsOnSuccess: [putOf(request)] } };
  if (method === KV.txn.path && "success" in request) {
    return {
      Type: "txn",
      Txn: {
        Conditions: request.compare.map(conditionOf),
        OperationsOnSuccess: request.success.flatMap(operationsOf),
        OperationsOnFailure: request.failure.flatMap(operationsOf),
      },
    };
  }
  if (method === KV.deleteRange.path && "key" in request) {
    const operation = { Type: "delete-operation", Delete: { Key: text(request.key) } };
    return { Type: "txn", Txn: { OperationsOnSuccess: [operation] } };
  }
  if (!("serializable" in request) || request.serializable || request.revision > 0) return null;
  return { Type: "range", Range: { Start: text(request.key), End: text(request.rangeEnd) } };
}

function answerOf({ response }: Exchange): object {
  const Revision = response?.header?.revision ?? 0;
  if (response === null) return {};
  if ("succeeded" in response) {
    return { Txn: { Failure: !response.succeeded, Results: resultsOf(response) }, Revision };
  }
  if ("deleted" in response) return { Txn: { Results: [{ Deleted: response.deleted }] }, Revision };
  if ("kvs" in response) return { Range: rangeOf(response.kvs), Revision };
  return { Txn: { Results: [{}] }, Revision };
}

function resultsOf({ responses }: TxnResponse): object[] {
  return responses.flatMap(({ response }) => {
    if (response?.kind === "responseTxn") return resultsOf(response.value);
    return response?.kind === "responseRange" ? rangeOf(response.value.kvs) : {};
  });
}

function rangeOf(kvs: readonly KeyValue[]): object {
  const rows = kvs.map(({ key, value, modRevision, version }) => {
    return {
      Key: text(key),
      Value: { Value: text(value) },
      ModRevision: modRevision,
      Version: version,
    };
  });
  return { KVs: rows, Count: rows.length };
}

function conditionOf({ key, targetUnion }: Compare): object {
  const expected = targetUnion?.kind === "modRevision" ? targetUnion.value : 0;
  return { Key: text(key), ExpectedRevision: expected };
}

/** The model knows no nested transactions. The clients send only such that have no conditions. */
function operationsOf({ request }: RequestOp): object | object[] {
  if (request?.kind === "requestTxn") return request.value.success.flatMap(operationsOf);
  if (request?.kind === "requestPut") return putOf(request.value);
  const key = request?.kind === "requestRange" ? text(request.value.key) : "";
  return { Type: "range-operation", Range: { Start: key } };
}

function putOf({ key, value }: { readonly key: Uint8Array; readonly value: Uint8Array }): object {
  return { Type: "put-operation", Put: { Key: text(key), Value: { Value: text(value) } } };
}

function valueOf(operations: readonly RequestOp[]): string {
  const put = operations[0]?.request;
  return put?.kind === "requestPut" ? text(put.value.value) : "";
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}
