/** Nanoseconds that counting a write by client and prefix adds, as the median of several rounds: `node test/bench/writers.ts`. */
import { Writers } from "../../node/recorder/writers.ts";
import { decodeTxnRequest, encodeTxnRequest, txnRequest } from "../../src/api/gen/kv.ts";
import type { Write } from "../../src/state-machine/command.ts";
import { callFrom, PUT_REPLY, putOf, putOp, RANGE_OP, txnReply } from "../support/writes.ts";

const ROUNDS = 9;
const PER_ROUND = 200_000;
/** More than any of the caches holds. */
const DISTINCT = 8_192;

const many = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));
const podKey = (at: number): string => `/registry/pods/team-${at % 50}/web-7c9d8f6b5d-${at}`;
const update = (at: number): Write => {
  const txn = txnRequest({ success: [putOp(podKey(at), 256)], failure: [RANGE_OP] });
  return { kind: "txn", value: decodeTxnRequest(Buffer.from(encodeTxnRequest(txn))) };
};
const few = many(4, (at) => callFrom(`10.0.0.1:${40_000 + at}`));
const pods = many(DISTINCT, (at) => putOf(podKey(at), 256));
const cases = {
  "put of a key of 16 bytes": [few, many(DISTINCT, (at) => putOf(`${at}`.padStart(16, "k"), 256))],
  "put of a pod, 50 namespaces": [few, pods],
  "kube-apiserver's update of a pod": [few, many(DISTINCT, update)],
  "each put has another prefix": [few, many(DISTINCT, (at) => putOf(`/${at}/key`, 256))],
  "each put has another host": [
    many(DISTINCT, (at) => callFrom(`10.0.${at >> 8}.${at & 255}:1`)),
    pods,
  ],
} as const;

const updated = txnReply(true, [PUT_REPLY]);
for (const [name, [calls, writes]] of Object.entries(cases)) {
  const writers = new Writers(0, () => null);
  const rounds = many(ROUNDS, () => {
    const before = process.cpuUsage();
    for (let at = 0; at < PER_ROUND; at++) {
      const write = writes[at % DISTINCT] as Write;
      const call = calls[at % calls.length] as (typeof calls)[number];
      const intent = writers.intentOf(call, "kube-apiserver", write);
      if (intent !== null) writers.onApplied(intent, write.kind === "txn" ? updated : PUT_REPLY);
    }
    const { user, system } = process.cpuUsage(before);
    return (1000 * (user + system)) / PER_ROUND;
  });
  const median = rounds.toSorted((a, b) => a - b)[ROUNDS >> 1] ?? 0;
  console.log(`${name.padEnd(40)} ${median.toFixed(0).padStart(6)} ns`);
}
