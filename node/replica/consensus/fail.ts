/** Ends calls with an error that etcd's clients know. */
import {
  API_ERRORS,
  GRPC_STATUS,
  undecodable,
  type ApiError,
} from "../../../src/api/api-errors.ts";
import { DecodeError, TooDeepError } from "../../../src/api/reader.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { ServerCall, Status } from "../../../src/grpc/service.ts";

export function fail(call: ServerCall, error: ApiError): void {
  call.end(GRPC_STATUS[error.code] as Status, error.text);
}

/** Ends the call with a thrown value. A known error keeps its code, and anything else becomes INTERNAL with its message. */
export function failWith(call: ServerCall, thrown: unknown): void {
  if (thrown instanceof DecodeError) {
    // As in etcd: each level of a transaction counts as one of its operations.
    fail(call, thrown instanceof TooDeepError ? API_ERRORS.tooManyOps : undecodable(thrown));
    return;
  }
  const error = QuorateError.from(thrown);
  call.end(GRPC_STATUS[error.code] as Status, error.message);
}
