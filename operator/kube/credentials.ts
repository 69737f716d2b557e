/**
 * Provides the address and credentials of the API server. @kubernetes/client-node reads kubeconfigs and tokens, and undici keeps
 * the connections.
 */
import type { AgentOptions } from "node:https";
import { isIP } from "node:net";
import { delimiter, dirname } from "node:path";
import { type ConnectionOptions, checkServerIdentity } from "node:tls";
import {
  type Cluster,
  type DispatcherOptions,
  HttpMethod,
  KubeConfig,
  RequestContext,
} from "@kubernetes/client-node";
import { Agent, type Dispatcher, Pool, ProxyAgent, buildConnector } from "undici";
import { QuorateError } from "../../src/base/errors.ts";
import { decodeText } from "../../src/base/text.ts";
import { decodePemFile, readUserBytes } from "../../src/base/user-file.ts";
import type { Time } from "../../src/process/time.ts";

/** Files are read again at this interval, so that a new token or CA is used before the old one is rejected. */
const REREAD_MS = 10_000;
/** Below the idle timeout of common load balancers. */
const TCP_KEEPALIVE_MS = 30_000;
const CONNECT_MS_MAX = 10_000;
/** Idle connections are closed after this time, before the server closes them. */
const IDLE_MS_MAX = 30_000;

/** Everything that a request needs apart from its path. */
export interface Access {
  /** Base URL without a trailing slash. */
  readonly server: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly dispatcher: Dispatcher;
}

/**
 * Where the credentials come from. `kubeconfig` names a file, and `context` a context other than the current one. By default, a
 * pod uses its service account. Elsewhere, as in kubectl, KUBECONFIG or the file in the home directory is used.
 */
export interface CredentialSource {
  readonly kubeconfig?: string;
  readonly context?: string;
}

/**
 * A KubeConfig that only records the TLS and proxy options for a request, so that `Credentials` can build one long-lived
 * dispatcher (undici's pool of connections) from them. The library's own KubeConfig would open a new connection for each request.
 */
class RecordingConfig extends KubeConfig {
  recorded: DispatcherOptions | null = null;

  override loadFromFile(file: string): void {
    const text = decodeText(file, readUserBytes(file));
    try {
      this.loadFromString(text);
    } catch (thrown) {
      // Only the first line of the parser's message is kept. The rest quotes the file, which has keys and tokens.
      const [line = ""] = QuorateError.from(thrown).message.split("\n");
      // That line quotes a value too, if the value begins like an alias or a tag.
      const reason = line.replace(/(?: ["!]|: ).*?(?= \(\d+:\d+\)$|$)/, "");
      throw new QuorateError("configuration", `${file}: ${reason}`);
    }
    this.makePathsAbsolute(dirname(file));
  }

  /** Reads every file of KUBECONFIG with this class. The library would use its own class for all files but the first. */
  override loadFromDefault(): void {
    const [first, ...others] = (process.env["KUBECONFIG"] ?? "").split(delimiter).filter(Boolean);
    if (first === undefined) return super.loadFromDefault();
    this.loadFromFile(first);
    for (const file of others) {
      const other = new RecordingConfig();
      other.loadFromFile(file);
      this.mergeConfig(other);
    }
  }

  override createDispatcherOptions(
    cluster: Cluster | null,
    options: AgentOptions,
  ): DispatcherOptions {
    for (const name of ["ca", "cert", "key"] as const) {
      const file = options[name];
      if (Buffer.isBuffer(file)) options[name] = decodePemFile(file);
    }
    this.recorded = super.createDispatcherOptions(cluster, options);
    return { type: "none" };
  }
}

/** Provides the `Access` for each request. All requests share one dispatcher until the TLS options change. */
export class Credentials {
  readonly #source: CredentialSource;
  readonly #time: Time;
  #config: RecordingConfig;
  #access: Access | null = null;
  #readAt = 0;
  #reading: Promise<Access> | null = null;
  /** The options with which `#dispatcher` was created, for noticing a change. */
  #dispatcherOptionsJson = "";
  #dispatcher: Dispatcher | null = null;

  /** Throws a `QuorateError` ("configuration") if no API server is configured. */
  constructor(source: CredentialSource, time: Time) {
    this.#source = source;
    this.#time = time;
    this.#config = loadConfig(source);
  }

  /** Namespace of the pod, or of the kubeconfig's context; null if none is set. */
  get namespace(): string | null {
    const { currentContext } = this.#config;
    return this.#config.getContextObject(currentContext)?.namespace ?? null;
  }

  /** Credentials for the next request. Files are read at most every ten seconds. */
  access(): Promise<Access> {
    const isFresh = this.#time.now() - this.#readAt < REREAD_MS;
    if (this.#access !== null && isFresh) return Promise.resolve(this.#access);
    this.#reading ??= this.#read().finally(() => (this.#reading = null));
    return this.#reading;
  }

  /** Called after the API server rejected `used` with 401: the next `access` reads the files again. */
  onRejected(used: Access): void {
    if (this.#access !== used) return;
    // A KubeConfig caches its token for a minute, so a new one is needed.
    this.#config = loadConfig(this.#source);
    this.#access = null;
  }

  /** Closes all connections. */
  async close(): Promise<void> {
    await this.#dispatcher?.destroy();
  }

  async #read(): Promise<Access> {
    const config = this.#config;
    const server = (config.getCurrentCluster()?.server ?? "").replace(/\/+$/, "");
    const context = new RequestContext(server, HttpMethod.GET);
    // The library treats `context` as a request: it sets the headers on it, and passes the TLS options to
    // `createDispatcherOptions`, which records them.
    await config.applySecurityAuthentication(context).catch((thrown: unknown) => {
      // The parser's message quotes the output, which may be a bare token.
      if (!(thrown instanceof SyntaxError)) throw thrown;
      throw new QuorateError(
        "configuration",
        "the output of the kubeconfig's credential plugin is not JSON",
      );
    });
    const options = config.recorded ?? { type: "none" };
    const dispatcher = this.#dispatcherFor(options);
    const access = { server, headers: context.getHeaders(), dispatcher };
    // If `onRejected` has replaced the config in the meantime, this result may have the rejected token, so it is not cached.
    if (config === this.#config) {
      this.#access = access;
      this.#readAt = this.#time.now();
    }
    return access;
  }

  #dispatcherFor(options: DispatcherOptions): Dispatcher {
    const optionsJson = JSON.stringify(options);
    if (this.#dispatcher !== null && optionsJson === this.#dispatcherOptionsJson)
      return this.#dispatcher;
    // Requests in progress still finish on the old dispatcher.
    void this.#dispatcher?.close();
    this.#dispatcher = createDispatcher(options);
    this.#dispatcherOptionsJson = optionsJson;
    return this.#dispatcher;
  }
}

function loadConfig({ kubeconfig, context }: CredentialSource): RecordingConfig {
  const config = new RecordingConfig();
  try {
    if (kubeconfig !== undefined) config.loadFromFile(kubeconfig);
    else if (inCluster()) config.loadFromCluster();
    else config.loadFromDefault();
  } catch (thrown) {
    throw new QuorateError(
      "configuration",
      `cannot read the kubeconfig: ${QuorateError.from(thrown).message}`,
      thrown,
    );
  }
  if (context !== undefined) config.setCurrentContext(context);
  const cluster = config.getCurrentCluster();
  if (cluster === null) {
    throw new QuorateError("configuration", "the kubeconfig's context does not specify a cluster");
  }
  // If the library finds no kubeconfig, it falls back to http://localhost:8080. Plain HTTP therefore has to be asked for.
  if (cluster.server.startsWith("http:") && cluster.skipTLSVerify !== true) {
    const text = `no kubeconfig found, and ${cluster.server} uses no TLS: set --kubeconfig, or insecure-skip-tls-verify in the kubeconfig`;
    throw new QuorateError("configuration", text);
  }
  return config;
}

function inCluster(): boolean {
  const { KUBECONFIG, KUBERNETES_SERVICE_HOST } = process.env;
  return (KUBECONFIG ?? "") === "" && (KUBERNETES_SERVICE_HOST ?? "") !== "";
}

function createDispatcher(options: DispatcherOptions): Dispatcher {
  const limits = {
    // 0 turns these timeouts off. Each call has its own deadline, and a watch may be silent for a long time.
    bodyTimeout: 0,
    headersTimeout: 0,
    keepAliveTimeout: IDLE_MS_MAX,
    // With HTTP/1.1 each watch has its own connection, so that a stalled one does not block the others.
    allowH2: false,
  };
  switch (options.type) {
    case "socks":
      throw new QuorateError("configuration", "a SOCKS proxy in a kubeconfig is not supported");
    case "proxy":
      return new ProxyAgent({
        ...limits,
        uri: options.uri,
        proxyTunnel: true,
        clientFactory: poolOfProxy,
        requestTls: connectOptions(options.requestTls),
      });
    case "agent":
      return new Agent({ ...limits, connect: connectOptions(options.connect) });
    case "none":
      return new Agent({ ...limits, connect: connectOptions({}) });
  }
}

/** undici's own pool would speak HTTP/2 with the proxy, and pass even an IP address as the server name, which Node refuses. */
function poolOfProxy(origin: URL): Dispatcher {
  const connect = buildConnector({ allowH2: false });
  return new Pool(origin, {
    allowH2: false,
    // With an empty server name, the connector derives one from the host, unless that is an IP address.
    connect: (options, done) => connect({ ...options, servername: "" }, done),
  });
}

/** Node refuses an IP address as the server name. So for such a `tls-server-name`, only the check of the certificate uses it. */
function withoutAddressAsName(tls: ConnectionOptions): ConnectionOptions {
  const { servername = "", ...others } = tls;
  if (isIP(servername) === 0) return tls;
  return { ...others, checkServerIdentity: (_, shown) => checkServerIdentity(servername, shown) };
}

function connectOptions(tls: ConnectionOptions): buildConnector.BuildOptions {
  const given = Object.entries(withoutAddressAsName(tls)).filter(
    ([, value]) => value !== undefined,
  );
  return {
    ...(Object.fromEntries(given) as buildConnector.BuildOptions),
    timeout: CONNECT_MS_MAX,
    keepAlive: true,
    keepAliveInitialDelay: TCP_KEEPALIVE_MS,
  };
}
