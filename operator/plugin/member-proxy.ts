/**
 * An HTTP proxy on loopback, through which the kubectl plugin lets `quorate ctl` reach the members of a cluster. Each connection
 * is forwarded to a pod's port by the API server. Clients send CONNECT with the same host names as inside Kubernetes, so that
 * certificates match and members are found by the URLs that they advertise.
 */
import { randomBytes } from "node:crypto";
import { type IncomingMessage, type Server, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type Duplex, pipeline } from "node:stream";
import { isSameSecret } from "../../src/base/secrets.ts";
import { sleep } from "../../src/process/time.ts";
import { CLIENT_PORT, clusterNames, ordinalOf, selectorOf } from "../cluster/model/names.ts";
import { type Pod, isReady } from "../cluster/model/kube-types.ts";
import { KubeError } from "../kube/api.ts";
import { POD } from "../kube/resources.ts";
import { type Session, refOf, usageError } from "./session.ts";

/**
 * If a member has not answered within this time, the next member is tried as well, because the API server takes a long time to
 * give up on a dead machine.
 */
const PATIENCE_MS = 1_000;
const USER = "quorate";

interface Connection {
  readonly pod: string;
  readonly stream: Duplex;
}

export class MemberProxy {
  readonly #session: Session;
  readonly #cluster: string;
  /** The proxy's password, which keeps other users of this machine out. */
  readonly #password: string = randomBytes(16).toString("hex");
  readonly #server: Server = createServer((_request, response) => response.writeHead(405).end());
  /** Members that have sent nothing on their latest connection. They are tried after other members that are equally ready. */
  readonly #silentPods = new Set<string>();
  readonly #streams = new Set<Duplex>();
  /** The connection that `start` has opened, kept for the first client. */
  #spare: Connection | null = null;
  /** Why the last connection failed; null if none did. */
  problem: string | null = null;

  constructor(session: Session, cluster: string) {
    this.#session = session;
    this.#cluster = cluster;
  }

  /**
   * Connects to a member, and then starts to listen. Rejects if no member can be reached, for example for lack of a permission.
   */
  async start(): Promise<void> {
    this.#spare = await this.#openAny();
    this.#server.on("connect", (request: IncomingMessage, client: Duplex, head: Buffer) => {
      client.on("error", () => {});
      void this.#serve(request, client, head);
    });
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", reject).listen(0, "127.0.0.1", resolve);
    });
  }

  /** The URL of the proxy, including user and password. */
  get url(): string {
    const { port } = this.#server.address() as AddressInfo;
    return `http://${USER}:${this.#password}@127.0.0.1:${port}`;
  }

  close(): void {
    this.#server.close();
    for (const stream of this.#streams) stream.destroy();
  }

  async #serve(request: IncomingMessage, client: Duplex, head: Buffer): Promise<void> {
    if (!this.#isAuthorized(request.headers["proxy-authorization"] ?? "")) {
      client.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
      return;
    }
    try {
      const { pod, stream } = await this.#connect(request.url ?? "");
      client.write("HTTP/1.1 200 Connection established\r\n\r\n");
      if (head.length > 0) stream.write(head);
      // A pod counts as silent until its first bytes arrive.
      this.#silentPods.add(pod);
      stream.once("data", () => this.#silentPods.delete(pod));
      // Copies in both directions: from the member to the client, and back.
      pipeline(stream, client, stream, (error) => this.#recordProblem(error));
    } catch (thrown) {
      this.#recordProblem(thrown);
      client.end("HTTP/1.1 502 Bad Gateway\r\n\r\n");
    }
  }

  #isAuthorized(header: string): boolean {
    const wanted = `Basic ${Buffer.from(`${USER}:${this.#password}`).toString("base64")}`;
    return isSameSecret(Buffer.from(header), Buffer.from(wanted));
  }

  /**
   * Connects to `target`, a host and port. The host names one member, or the Service for clients, which stands for any member.
   */
  async #connect(target: string): Promise<Connection> {
    // For example, "kv-0.kv-peers.data.svc:2379" gives "kv-0" and "2379".
    const [, host = "", port = ""] = /^([^.:]+)[^:]*:(\d+)$/.exec(target) ?? [];
    if (Number(port) === CLIENT_PORT) {
      const isMemberPod = ordinalOf(this.#cluster, host) !== null;
      if (isMemberPod) return await this.#open(host);
      if (host === clusterNames(this.#cluster).clientService) return await this.#takeAny();
    }
    throw usageError(`${target} is not a member of ${this.#cluster}`);
  }

  /** Returns the spare connection if it is still open, and otherwise a new connection to any member. */
  async #takeAny(): Promise<Connection> {
    const spare = this.#spare;
    this.#spare = null;
    return spare === null || spare.stream.closed ? await this.#openAny() : spare;
  }

  /**
   * Connects to any member. Tries one more pod whenever all attempts so far have failed or `PATIENCE_MS` has passed. Keeps the
   * first connection that opens, and closes the others. If all attempts fail, rejects with the first pod's error.
   */
  async #openAny(): Promise<Connection> {
    const { time, signal } = this.#session;
    const attempts: Promise<Connection>[] = [];
    for (const pod of await this.#podsByPreference()) {
      attempts.push(this.#open(pod));
      const opened = Promise.any(attempts).then(
        () => true,
        () => false,
      );
      const timedOut = sleep(time, PATIENCE_MS, signal).then(() => false);
      const isConnected = await Promise.race([opened, timedOut]);
      if (isConnected) break;
    }
    try {
      const first = await Promise.any(attempts);
      for (const attempt of attempts) {
        void attempt.then(
          (other) => {
            if (other !== first) other.stream.destroy();
          },
          () => {},
        );
      }
      return first;
    } catch (thrown) {
      throw thrown instanceof AggregateError ? thrown.errors[0] : thrown;
    }
  }

  /** Returns the names of the pods in the order in which to try them: ready pods first, and among equals the silent ones last. */
  async #podsByPreference(): Promise<string[]> {
    const { api, namespace } = this.#session;
    const labels = Object.entries(selectorOf(this.#cluster));
    const labelSelector = labels.map(([name, value]) => `${name}=${value}`).join(",");
    const { items } = await api.list<Pod>(POD, { namespace, labelSelector });
    if (items.length === 0) throw usageError(`${this.#cluster} has no pods`);
    const rank = (pod: Pod): number =>
      (isReady(pod) ? 0 : 2) + (this.#silentPods.has(pod.metadata.name) ? 1 : 0);
    return items.toSorted((a, b) => rank(a) - rank(b)).map(({ metadata }) => metadata.name);
  }

  async #open(pod: string): Promise<Connection> {
    const stream = await this.#session.api.portForward(refOf(this.#session, pod), CLIENT_PORT);
    this.#streams.add(stream);
    stream.on("error", (error) => this.#recordProblem(error));
    stream.once("close", () => this.#streams.delete(stream));
    return { pod, stream };
  }

  /** Stores the error in `problem`, unless the error only means that a client has hung up. */
  #recordProblem(thrown: unknown): void {
    // Errors of the connection to a pod are `KubeError`s. Any other error with a code, such as EPIPE, is from the client's
    // socket.
    const isClientGone =
      thrown instanceof Error && !(thrown instanceof KubeError) && "code" in thrown;
    if (thrown instanceof Error && !isClientGone) this.problem = thrown.message;
  }
}
