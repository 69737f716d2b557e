import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { API_ERRORS, type ApiErrorName } from "../../../../src/api/api-errors.ts";
import { OTHER_HISTORY, SUSPENDED } from "../../../../src/api/boot.ts";
import type { ErrorCode } from "../../../../src/base/errors.ts";
import {
  type CallKind,
  type Failure,
  retryPauseMs,
  isOutcomeUnknown,
  decideRetry,
  provesUnsent,
} from "../../../../src/client/retry.ts";

const ALONE = { hasCredentials: false, hasOthers: false };
const AMONG_OTHERS = { hasCredentials: false, hasOthers: true };
const WITH_PASSWORD = { hasCredentials: true, hasOthers: true };

function etcdError(name: ApiErrorName): Failure {
  return { code: API_ERRORS[name].code, text: API_ERRORS[name].text, sent: true };
}

function transport(code: ErrorCode, text: string): Failure {
  return { code, text, sent: !provesUnsent(text) };
}

/** Errors of etcd after which a write may have been applied, or may still be. */
const OPEN: ReadonlySet<ApiErrorName> = new Set([
  "noSpace",
  "stopped",
  "leaderChanged",
  "timeout",
  "timeoutLeaderFail",
  "timeoutConnectionLost",
  "timeoutWaitApplied",
  "timeoutLeaderTransfer",
  "canceled",
  "requestCancelled",
  "contextCanceled",
  "deadlineExceeded",
] as const);
const NAMES = Object.keys(API_ERRORS) as ApiErrorName[];

describe("decideRetry", () => {
  it("repeats a write that was not sent, or that was rejected before it was proposed", () => {
    const refused = transport("unavailable", "No connection established. Last error: refused");
    assert.equal(decideRetry("write", refused, ALONE), "elsewhere");
    assert.equal(decideRetry("write", etcdError("noLeader"), ALONE), "elsewhere");
    assert.equal(
      decideRetry("write", transport("unavailable", "Stream refused by server"), ALONE),
      "elsewhere",
    );
  });

  it("repeats a write that a member with the wrong disk has rejected, also with only one endpoint", () => {
    for (const failure of [SUSPENDED, OTHER_HISTORY].map((text) =>
      transport("unavailable", text),
    )) {
      assert.equal(decideRetry("write", failure, AMONG_OTHERS), "elsewhere");
      assert.equal(decideRetry("write", failure, ALONE), "elsewhere");
      assert.equal(isOutcomeUnknown("write", failure), false);
    }
  });

  it("does not repeat a write after other errors of etcd or after a lost connection", () => {
    const repeated = NAMES.filter(
      (name) => decideRetry("write", etcdError(name), AMONG_OTHERS) === "elsewhere",
    );
    assert.deepEqual(repeated, ["noLeader", "notSupportedForLearner"]);
    for (const text of ["Connection dropped", "read ECONNRESET", "Deadline exceeded"])
      assert.equal(decideRetry("write", transport("unavailable", text), AMONG_OTHERS), "fail");
    const late = transport("deadlineExceeded", "Deadline exceeded after 1s");
    assert.equal(decideRetry("write", late, AMONG_OTHERS), "fail");
  });

  it("repeats a read after every error that another member may not have", () => {
    const repeated = NAMES.filter(
      (name) => decideRetry("read", etcdError(name), ALONE) === "elsewhere",
    );
    const unavailable = NAMES.filter((name) =>
      ["unavailable", "deadlineExceeded", "cancelled"].includes(API_ERRORS[name].code),
    );
    assert.deepEqual(repeated, unavailable);
    assert.equal(
      decideRetry("read", transport("unavailable", "Connection dropped"), ALONE),
      "elsewhere",
    );
    assert.equal(decideRetry("local", transport("deadlineExceeded", "late"), ALONE), "elsewhere");
    assert.equal(decideRetry("read", etcdError("compacted"), AMONG_OTHERS), "fail");
  });

  it("calls another member, if there is one, after the error of a learner", () => {
    for (const kind of ["read", "write"] as const) {
      assert.equal(
        decideRetry(kind, etcdError("notSupportedForLearner"), AMONG_OTHERS),
        "elsewhere",
      );
      assert.equal(decideRetry(kind, etcdError("notSupportedForLearner"), ALONE), "fail");
    }
  });

  it("replaces an invalid token if there is a password, for reads and writes", () => {
    for (const kind of ["read", "write"] as const) {
      for (const name of ["invalidAuthToken", "userEmpty", "authOldRevision"] as const)
        assert.equal(decideRetry(kind, etcdError(name), WITH_PASSWORD), "authenticate");
      assert.equal(decideRetry(kind, etcdError("invalidAuthToken"), AMONG_OTHERS), "fail");
      assert.equal(decideRetry(kind, etcdError("authOldRevision"), AMONG_OTHERS), "authenticate");
      assert.equal(decideRetry(kind, etcdError("permissionDenied"), WITH_PASSWORD), "fail");
    }
  });
});

describe("isOutcomeUnknown", () => {
  const unknown = (kind: CallKind): ApiErrorName[] =>
    NAMES.filter((name) => isOutcomeUnknown(kind, etcdError(name)));

  it("is true for a write after etcd's timeouts and changes of leader, and false after other errors", () => {
    // Errors of the Lock and Election services have no prefix, and may come after a write of the service.
    const bare = NAMES.filter(
      (name) =>
        !API_ERRORS[name].text.startsWith("etcdserver: ") &&
        !OPEN.has(name) &&
        API_ERRORS[name].code !== "unimplemented",
    );
    assert.deepEqual(
      unknown("write"),
      NAMES.filter((name) => OPEN.has(name) || bare.includes(name)),
    );
  });

  it("is true for a write after a lost connection, unless nothing was sent", () => {
    assert.ok(isOutcomeUnknown("write", transport("unavailable", "Connection dropped")));
    assert.ok(isOutcomeUnknown("write", transport("internal", "Received RST_STREAM with code 2")));
    assert.ok(isOutcomeUnknown("write", transport("resourceExhausted", "Received message larger")));
    assert.ok(!isOutcomeUnknown("write", transport("unavailable", "No connection established")));
    assert.ok(!isOutcomeUnknown("write", transport("unimplemented", "unknown service")));
  });

  it("is true if grpc-js rejects the response of a write", () => {
    for (const text of ["No message received", "Too many responses received"])
      assert.ok(isOutcomeUnknown("write", transport("unimplemented", text)), text);
  });

  it("is always false for a read", () => {
    assert.deepEqual(unknown("read"), []);
    assert.deepEqual(unknown("local"), []);
  });
});

describe("retryPauseMs", () => {
  it("doubles from about 25 ms up to about one second, with jitter", ({ mock }) => {
    let random = 0.5;
    mock.method(Math, "random", () => random);
    assert.deepEqual([0, 1, 2, 10, 60].map(retryPauseMs), [24, 48, 96, 937.5, 937.5]);
    random = 0;
    assert.equal(retryPauseMs(0), 16);
    random = 0.999_999;
    assert.ok(retryPauseMs(60) < 1250);
  });
});
