/** Keeps messages that were damaged in transit away from the methods of the peer service. See `node/replica/peer/checksum.ts`. */
import { Peer } from "../../../../src/api/gen/methods.ts";
import type { Logger } from "../../../../src/base/ports.ts";
import { type Method, type ServerCall, Status } from "../../../../src/grpc/service.ts";
import { ChecksumError, StreamChecker, checked } from "../../../replica/peer/checksum.ts";

/** A message of these streams need not have this checksum, because the chunks of a snapshot have one of their own. */
const SNAPSHOT_PATHS: ReadonlySet<string> = new Set([Peer.snapshot.path, Peer.rebuild.path]);

/** A damaged message ends its call, which the peer takes for a lost connection. */
export function checkedMethod(method: Method, logger: Logger): Method {
  const passes = (call: ServerCall, message: Uint8Array, stream: StreamChecker | null): boolean => {
    try {
      if (stream === null) checked(message);
      else stream.check(message);
      return true;
    } catch (error) {
      if (!(error instanceof ChecksumError)) throw error;
      logger.warn({ address: call.remoteAddress, method: call.path }, error.message);
      call.end(Status.unavailable, error.message);
      return false;
    }
  };
  if (method.kind === "unary")
    return {
      ...method,
      handle: (call, message) => {
        if (passes(call, message, null)) method.handle(call, message);
      },
    };
  return {
    kind: method.kind,
    open: (call) => {
      const receiver = method.open(call);
      const checker = SNAPSHOT_PATHS.has(call.path) ? null : new StreamChecker();
      let isIntact = true;
      return {
        onMessage: (message) => {
          isIntact &&= passes(call, message, checker);
          if (isIntact) receiver.onMessage(message);
        },
        onHalfClose: () => receiver.onHalfClose(),
        onClose: () => receiver.onClose(),
      };
    },
  };
}
