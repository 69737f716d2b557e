/** Finds out why a member does not answer, where gRPC only says that it could not connect. */
import { connect } from "node:net";
import { dialHost } from "../../base/urls.ts";
import { hostAndPort, routeTo } from "../../client/route.ts";

const WAIT_MS = 1_000;

/** The reason (`silence` in the evidence) that is given for a member for which `closesAtOnce` is true. */
export const CLOSES_AT_ONCE = "it closes new connections at once";

/**
 * Whether the endpoint accepts a connection and closes it before anything was sent. A member with too many connections does so.
 */
export async function closesAtOnce(endpoint: string | undefined): Promise<boolean> {
  const found = endpoint === undefined ? null : hostAndPort(endpoint);
  if (endpoint === undefined || found === null || routeTo(endpoint, true).proxy !== null)
    return false;
  const socket = connect({ host: dialHost(found.host), port: Number(found.port) });
  return await new Promise<boolean>((resolve) => {
    let isAccepted = false;
    socket.setTimeout(WAIT_MS, () => resolve(false));
    socket.on("connect", () => (isAccepted = true));
    socket.on("data", () => resolve(false));
    socket.on("error", () => {}).on("close", () => resolve(isAccepted));
  }).finally(() => socket.destroy());
}
