/** The connection of `quorate snapshot save` to a member. */
import {
  type ChannelCredentials,
  Client,
  connectivityState,
  credentials,
  Metadata,
} from "@grpc/grpc-js";
import { GRPC_STATUS } from "../../../src/api/api-errors.ts";
import { Auth, Maintenance } from "../../../src/api/gen/methods.ts";
import { type SnapshotResponse, snapshotRequest } from "../../../src/api/gen/maintenance.ts";
import type { MethodSpec } from "../../../src/api/method.ts";
import { type ErrorCode, QuorateError } from "../../../src/base/errors.ts";
import { readUserPem } from "../../../src/base/user-file.ts";
import { type Route, routeTo } from "../../../src/client/route.ts";
import { secureChannel } from "../../../src/client/tls.ts";
import { machineAuthorities } from "../../tls/machine-authorities.ts";
import { type Arguments, type Option, usageError } from "./arguments.ts";

/** The names that etcd's tools use. */
export const REMOTE_OPTIONS: Readonly<Record<string, Option>> = {
  endpoints: {
    type: "string",
    value: "HOST:PORT",
    help: "address of the member (default: 127.0.0.1:2379)",
  },
  cacert: {
    type: "string",
    value: "FILE",
    help: "certificate authorities of the member (PEM)",
  },
  cert: { type: "string", value: "FILE", help: "client certificate (PEM)" },
  key: { type: "string", value: "FILE", help: "key of --cert (PEM)" },
  user: { type: "string", value: "NAME:PASSWORD", help: "user, if authentication is enabled" },
  password: { type: "string", help: "password, if not given with --user" },
};

const CONNECT_MS = 5_000;
/** Without pings, the command would wait forever for a silent member. etcd rejects more than one in five seconds. */
const KEEPALIVE_MS = 10_000;
const FIRST_MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

export class Remote {
  readonly #client: Client;
  readonly #endpoint: string;
  readonly #metadata = new Metadata();

  /** Connects, and logs in if there is a --user. */
  static async open(parsed: Arguments): Promise<Remote> {
    const endpoint = endpointOf(parsed);
    const route = routeOf(endpoint);
    const remote = new Remote(endpoint, route, credentialsOf(parsed, route));
    try {
      await remote.#connect();
      const user = parsed.text("user");
      if (user !== null) await remote.#authenticate(user, parsed.text("password"));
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
    const code = CODES.find((name) => GRPC_STATUS[name] === status) ?? "unavailable";
    return new QuorateError(code, `${this.#endpoint}: ${String(details)}`, error);
  }
}

const CODES: readonly ErrorCode[] = Object.keys(GRPC_STATUS) as ErrorCode[];
const AUTH_IS_OFF = "etcdserver: authentication is not enabled";

function endpointOf(parsed: Arguments): string {
  const text = parsed.text("endpoints") ?? "127.0.0.1:2379";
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

function credentialsOf(parsed: Arguments, { secure }: Route): ChannelCredentials {
  const [authorities, key, certificate] = ["cacert", "key", "cert"].map((name) => {
    const path = parsed.text(name);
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
