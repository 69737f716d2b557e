/** Gives a fake call the real writer. */
import type { Producer } from "../../src/base/producer.ts";
import { type Outlet, ResponseWriter } from "../../src/grpc/send/response-writer.ts";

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
