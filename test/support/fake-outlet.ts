/** For tests that take the place of a transport, or of a service, around a call's writer. */
import { MemoryAccount } from "../../src/base/memory-account.ts";
import type { Producer } from "../../src/base/producer.ts";
import { type Outlet, ResponseWriter } from "../../src/grpc/send/response-writer.ts";
import type { LongReply, ReplySource, ServerCall } from "../../src/grpc/service.ts";

const UNLIMITED = { backlog: null, unsent: null, unreadBytes: 0, windowBytes: Infinity };

/** Adds `pull` to the call, and the fields of an outlet without limits that it lacks. */
export function withWriter<Call extends object>(call: Call) {
  for (const [name, value] of Object.entries(UNLIMITED))
    if (!(name in call)) Object.assign(call, { [name]: value });
  const outlet = call as unknown as Outlet;
  outlet.onThrown = (error) => {
    throw error;
  };
  const writer = new ResponseWriter(outlet, outlet);
  return Object.assign(call, { writer, pull: (producer: Producer) => writer.pull(producer) });
}

/** Returns the writer of a real call. */
export function writerOf(call: ServerCall): ResponseWriter {
  return call.carry(call);
}

/** Returns a reply that holds no memory. */
export function longReply(size: number, source: Partial<ReplySource>): LongReply {
  return { size, account: new MemoryAccount(0), progress: null, heldBytes: 0, ...source };
}
