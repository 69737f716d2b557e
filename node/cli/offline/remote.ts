/** The connection of `quorate snapshot save` to a member. */
import {
  type ChannelCredentials,
  Client,
  connectivityState,
  credentials,
  Metadata,
} from "@grpc/grpc-js";
import { codeOfStatus } from "../../../src/api/api-errors.ts";
import { Auth, Maintenance } from "../../../src/api/gen/methods.ts";
import { type SnapshotResponse, snapshotRequest } from "../../../src/api/gen/maintenance.ts";
import type { MethodSpec } from "../../../src/api/method.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { readUserPem } from "../../../src/base/user-file.ts";
import { type Route, routeTo } from "../../../src/client/route.ts";
import { secureChannel } from "../../../src/client/tls.ts";
import * as flag from "../../../src/process/flag.ts";
import { machineAuthorities } from "../../tls/machine-authorities.ts";
import { usageError } from "./command.ts";

/** The names that etcd's tools use. */
export const REMOTE_FLAGS = {
  endpoints: flag.text("127.0.0.1:2379", "address of the member", { placeholder: "HOST:PORT" }),
  cacert: flag.text(null, "certificate authorities of the member (PEM)", { placeholder: "FILE" }),
  cert: flag.text(null, "client certificate (PEM)", { placeholder: "FILE" }),
  key: flag.text(null, "key of --cert (PEM)", { placeholder: "FILE" }),
  user: flag.text(null, "user, if authentication is enabled", { placeholder: "NAME:PASSWORD" }),
  password: flag.text(null, "password, if not given with --user"),
};

type RemoteFlags = flag.FlagValues<typeof REMOTE_FLAGS>;

const CONNECT_MS = 5_000;
/** Without pings, the command would wait forever for a silent member. etcd rejects more than one in five seconds. */
const KEEPALIVE_MS = 10_000;
const FIRST_MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

export class Remote {
  readonly #client: Client;
  readonly #endpoint: string;
  readonly #metadata = new Metadata();

  /** Connects, and logs in if there is a --user. */
  static async open(flags: RemoteFlags): Promise<Remote> {
    const endpoint = endpointOf(flags);
    const route = routeOf(endpoint);
    const remote = new Remote(endpoint, route, credentialsOf(flags, route));
    try {
      await remote.#connect();
      const user = flags.user;
      if (user !== null) await remote.#authenticate(user, flags.password);
      return remote;
    } catch (error) {
      remote.close();
      throw error;
    }
  }

  private constructor(endpoint: string, route: Route, channel: ChannelCredentials) {
    this.#endpoint =
      route.proxy === null ? endpoint : `${endpoint} (through the proxy ${route.proxy})`;
    this.#client = new Client(route.address, channel, {
      ...route.options,
      "grpc.keepalive_time_ms": KEEPALIVE_MS,
      "grpc.keepalive_timeout_ms": KEEPALIVE_MS,
      "grpc.max_receive_message_length": FIRST_MESSAGE_BYTES_MAX,
    });
  }

  async *snapshot(signal: AbortSignal): AsyncGenerator<SnapshotResponse> {
    const { path, encodeRequest, decodeResponse } = Maintenance.snapshot;
    const stream = this.#client.makeServerStreamRequest(
      path,
      (request: object) => Buffer.from(encodeRequest(request)),
      (bytes: Buffer) => decodeResponse(bytes),
      snapshotRequest(),
      this.#metadata,
    );
    const onAbort = (): void => stream.cancel();
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      for await (const message of stream) yield message as SnapshotResponse;
    } catch (error) {
      signal.throwIfAborted();
      throw this.#named(error);
    } finally {
      signal.removeEventListener("abort", onAbort);
      stream.cancel();
    }
  }

  close(): void {
    this.#client.close();
  }

  /** Rejects as soon as a connection attempt fails, without waiting for the timeout. */
  async #connect(): Promise<void> {
    const channel = this.#client.getChannel();
    const deadline = Date.now() + CONNECT_MS;
    let state = channel.getConnectivityState(true);
    while (state !== connectivityState.READY) {
      const before = state;
      const isLate = await new Promise<boolean>((resolve) => {
        channel.watchConnectivityState(before, deadline, (error) => resolve(error !== undefined));
      });
      state = channel.getConnectivityState(true);
      if (isLate || state === connectivityState.TRANSIENT_FAILURE) {
        throw new QuorateError("unavailable", `${this.#endpoint} does not answer`);
      }
    }
  }

  async #authenticate(user: string, passwordFlag: string | null): Promise<void> {
    const colon = passwordFlag === null ? user.indexOf(":") : user.length;
    if (colon < 0)
      throw usageError("--user needs a password: write NAME:PASSWORD, or add --password");
    const name = user.slice(0, colon);
    const password = passwordFlag ?? user.slice(colon + 1);
    try {
      const { token } = await this.#call(Auth.authenticate, { name, password });
      this.#metadata.set("token", token);
    } catch (error) {
      // Without authentication, --user is ignored.
      const isOff = error instanceof QuorateError && error.message.endsWith(AUTH_IS_OFF);
      if (!isOff) throw error;
    }
  }

  #call<Request, Response>(
    method: MethodSpec<Request, Response>,
    request: Request,
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        method.path,
        (message: Request) => Buffer.from(method.encodeRequest(message)),
        (bytes: Buffer) => method.decodeResponse(bytes),
        request,
        this.#metadata,
        { deadline: Date.now() + CONNECT_MS },
        (error, answer) => {
          if (error !== null || answer === undefined) reject(this.#named(error));
          else resolve(answer);
        },
      );
    });
  }

  #named(error: unknown): QuorateError {
    const status = error instanceof Error && "code" in error ? error.code : undefined;
    const details = error instanceof Error && "details" in error ? error.details : error;
    const code = codeOfStatus(status) ?? "unavailable";
    return new QuorateError(code, `${this.#endpoint}: ${String(details)}`, error);
  }
}

const AUTH_IS_OFF = "etcdserver: authentication is not enabled";

function endpointOf({ endpoints: text }: RemoteFlags): string {
  if (!text.includes(",")) return text;
  throw usageError(
    `--endpoints=${text}: a snapshot is taken from one member, so give only one endpoint`,
  );
}

function routeOf(endpoint: string): Route {
  try {
    return routeTo(endpoint, true);
  } catch (error) {
    throw usageError(`--endpoints: ${QuorateError.from(error).message}`);
  }
}

function credentialsOf(flags: RemoteFlags, { secure }: Route): ChannelCredentials {
  const [authorities, key, certificate] = (["cacert", "key", "cert"] as const).map((name) => {
    const path = flags[name];
    return path === null ? null : readUserPem(path, `--${name}=${path}`);
  });
  const isTls = secure === true || authorities != null || certificate != null;
  if (!isTls) return credentials.createInsecure();
  if ((key == null) !== (certificate == null))
    throw usageError("--cert and --key go together: add the other");
  return secureChannel(
    authorities ?? Buffer.from(machineAuthorities()),
    key ?? null,
    certificate ?? null,
  );
}
