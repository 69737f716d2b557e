/** Opens the server's listeners. Several of them can share a port, by `reusePort`. */
import { createServer, type Server } from "node:net";

/** Without `host`, all addresses of the machine: IPv4, and IPv6 if there is any. */
export interface TcpAddress {
  readonly host?: string;
  readonly port: number;
  /** Whether the address may be in use by other listeners that allow it too, in this process or another. */
  readonly reusePort?: boolean;
}

export type ListenAddress = TcpAddress | { readonly path: string };

/** The kernel lowers this to its own limit, `net.core.somaxconn`, which Go uses. Node's default is 511. */
const BACKLOG = 65_535;
/**
 * The pause between two attempts to take the lock of a port (`lockPort`), and the number of attempts. Another member on this
 * machine may hold that lock until its listeners are open.
 */
const LOCK_RETRY_MS = 20;
const LOCK_ATTEMPTS = 500;

/** With "reusePort", several listeners can have the same address, and the kernel distributes the connections among them. */
export type ListenMode = "asGiven" | "reusePort";

/**
 * Starts `listener` at the address `at`. Resolves with the port, which is 0 for a Unix socket, and rejects with the system's
 * error.
 */
export async function listenOn(
  listener: Server,
  at: ListenAddress,
  mode: ListenMode,
): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  listener.once("error", reject);
  const options = mode === "reusePort" ? { reusePort: true } : {};
  listener.listen({ ...at, backlog: BACKLOG, ...options }, resolve);
  await promise;
  listener.off("error", reject);
  const address = listener.address();
  return address !== null && typeof address === "object" ? address.port : 0;
}

/**
 * Calls `listen`, which opens listeners with `reusePort`, and resolves with their port. Such listeners would silently share the
 * port with another member. To prevent that, this function takes a lock on the port and first listens without `reusePort`, which
 * fails if the address is in use. It holds the lock until `listen` is done.
 *
 * Resolves with null, without calling `listen`, if the system or a sandbox lacks `reusePort` or the lock.
 */
export async function listenShared(
  wanted: TcpAddress,
  listen: (at: TcpAddress) => Promise<void>,
): Promise<number | null> {
  // Other systems do not distribute connections among listeners.
  if (process.platform !== "linux") return null;
  // Port 0 lets the kernel choose. All listeners need the same port, so it is chosen here, once.
  const at = { ...wanted, port: wanted.port === 0 ? await listenBriefly(wanted) : wanted.port };
  const lock = await lockPort(at.port);
  if (lock === null) return null;
  // A first listener with `reusePort`, which shows whether the system supports that option.
  const placeholder = createServer((socket) => socket.destroy());
  try {
    // This rejects if the address is in use.
    await listenBriefly(at);
    const placeholderPort = await listenOn(placeholder, at, "reusePort").catch(() => null);
    if (placeholderPort === null) return null;
    // A configured port is released now, because clients know it and would connect to the placeholder. A port that the kernel
    // chose stays reserved, or the kernel could give it to another process before the listeners are open.
    if (wanted.port !== 0) placeholder.close();
    await listen(at);
    return at.port;
  } finally {
    placeholder.close();
    lock.close();
  }
}

/** Listens for a moment, and returns the port. Rejects if the address is in use, unless `at.reusePort` allows sharing it. */
async function listenBriefly(at: TcpAddress): Promise<number> {
  const listener = createServer();
  const port = await listenOn(listener, at, "asGiven");
  await new Promise((resolve) => listener.close(resolve));
  return port;
}

/**
 * Takes the lock of a port, or returns null if it is not available. The lock is an abstract Unix socket: like a port, it belongs
 * to the network namespace, and ends with its process. The lock's name has no IP address, because different addresses can
 * overlap, as 0.0.0.0 and 127.0.0.1 do.
 */
async function lockPort(port: number): Promise<Server | null> {
  for (let left = LOCK_ATTEMPTS; left > 0; left--) {
    const lock = createServer((socket) => socket.destroy());
    try {
      await listenOn(lock, { path: `\0quorate-port-${port}` }, "asGiven");
      return lock;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") return null;
    }
    await new Promise((resolve) => setTimeout(resolve, LOCK_RETRY_MS));
  }
  return null;
}
