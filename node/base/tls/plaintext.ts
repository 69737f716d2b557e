/** Counts plaintext connections while both TLS and plaintext are accepted. TLS can be required once there are none. */
import type { Logger } from "../../../src/base/ports.ts";

/** At most this many hosts are logged, once each. The metrics count all connections. */
const LOGGED_MAX = 100;

export class PlaintextUse {
  readonly #side: string;
  readonly #logger: Logger;
  readonly #loggedHosts: Set<string> = new Set();
  /** Connections that are open now. */
  open = 0;
  /** All connections since the start. */
  accepted = 0;

  constructor(side: string, logger: Logger) {
    this.#side = side;
    this.#logger = logger;
  }

  /** Counts a connection from `host:port`. Call the returned function when it ends. */
  begin(remoteAddress: string): () => void {
    this.open++;
    this.accepted++;
    const host = remoteAddress.slice(0, remoteAddress.lastIndexOf(":"));
    if (!this.#loggedHosts.has(host) && this.#loggedHosts.size < LOGGED_MAX) {
      this.#loggedHosts.add(host);
      this.#logger.info({ side: this.#side, host }, "a host connected without TLS");
    }
    return () => {
      this.open--;
    };
  }
}
