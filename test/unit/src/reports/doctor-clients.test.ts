/** The rule of `doctor` for clients. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { judge } from "../../../../src/reports/doctor/judge.ts";
import type { ShownEvent } from "../../../../src/reports/events-report.ts";
import { cut, event, evidence, found } from "./doctor-evidence.ts";

describe("a client that keeps failing", () => {
  const failed = (member: string, second: number, cause: string, seconds: number, more = {}) =>
    event(member, second, `failedCalls ${cause}`, {
      count: 12,
      durationMs: seconds * 1000,
      method: "KV/Put",
      address: "10.0.0.7",
      user: "web",
      ...more,
    });

  it("is one finding for all members, and another for each further error or client", () => {
    const events = [
      failed("a", 0, "requestTooLarge", 20),
      failed("b", 10, "requestTooLarge", 20),
      failed("a", 0, "permissionDenied", 40, { count: 80, method: "Watch/Watch", user: "job" }),
    ];
    assert.deepEqual(
      judge(evidence(events))
        .findings.slice(0, -1)
        .map(({ cause }) => cause)
        .toSorted(),
      [
        'The client at 10.0.0.7 (user job) kept failing with "permission denied": 80 calls, such as Watch/Watch, to a in 40 s.',
        'The client at 10.0.0.7 (user web) kept failing with "request is too large": 24 calls, such as KV/Put, to a and b in 30 s.',
      ],
    );
  });

  it("is one that gets nothing done, and other errors are notes", () => {
    const errors = failed("a", 0, "invalidAuthToken", 500, { count: 900 });
    const { findings } = judge(evidence([errors]));
    assert.equal(findings.length, 1);
    assert.match(findings[0]?.cause ?? "", /\nNote: The client .* "invalid auth token": 900 calls/);
    const streak = { ...errors, kind: "failingClient" };
    assert.deepEqual(found([errors, streak]), ["warning failingClient -"]);
    assert.doesNotMatch(JSON.stringify(judge(evidence([errors, streak]))), /Note/);
  });

  it("is not a client with bursts of errors, or with few errors", () => {
    const bursts = [0, 300, 600].map((second) =>
      failed("a", second, "permissionDenied", 2, { count: 90 }),
    );
    assert.deepEqual(found([...bursts, failed("b", 0, "authFailed", 500, { count: 4 })]), []);
  });

  it("may fail in its handshakes, unless they are a health check or part of a cut", () => {
    const handshakes = (cause: string, reason: string): ShownEvent =>
      event("a", 0, `rejectedConnections ${cause}`, { count: 6, durationMs: 30_000, reason });
    const warned = ["warning rejectedConnections -"];
    assert.deepEqual(found([handshakes("clientTls", "bad certificate")]), warned);
    assert.deepEqual(found([{ ...handshakes("clientTls", ""), count: 9_000 }]), []);
    const atPeerPort = handshakes("peerTls", "bad certificate");
    assert.deepEqual(found([atPeerPort]), warned);
    assert.deepEqual(found([atPeerPort, cut("a", "b", 0, 30)]), ["warning partition -"]);
  });

  it("keeps losing its lease only if it goes on using it", () => {
    const ends = [0, 20, 40].map((second) =>
      event("a", second, "leaseEnded clientSilent", { address: "10.0.0.7:4000" }),
    );
    assert.deepEqual(found(ends), []);
    const renewals = failed("a", 2, "leaseNotFound", 40, { method: "Lease/LeaseKeepAlive" });
    assert.deepEqual(found([...ends, renewals]), ["warning leasesEnded -"]);
    assert.deepEqual(found([...ends.slice(1), renewals]), []);
  });

  it("is not etcdctl, which expects an error when it enables authentication", () => {
    const { findings } = judge(evidence([failed("a", 0, "rootRoleNotExist", 0, { count: 1 })]));
    assert.doesNotMatch(JSON.stringify(findings), /root role/);
  });
});
