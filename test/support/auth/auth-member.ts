/** A real member in this process, with a clock that tests advance, and with the users of the permission tests. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PeerCertificate } from "node:tls";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import { loadConfig } from "../../../node/base/config/config.ts";
import type { MemberLogger } from "../../../node/base/runtime/logger.ts";
import { LocalCalls, type Caller } from "../../../node/server/rpc/local-call.ts";
import { HealthService } from "../../../node/server/rpc/handlers/health.ts";
import { buildRouter } from "../../../node/server/rpc/router.ts";
import { StreamWatchdog } from "../../../node/server/rpc/routing/stream-watchdog.ts";
import { serve, type Running } from "../../../node/server/serve.ts";
import { PermissionType } from "../../../src/auth/permission.ts";
import { Auth } from "../../../src/api/gen/methods.ts";
import { permission } from "../../../src/api/gen/auth.ts";
import {
  authRoleGrantPermissionRequest,
  authUserAddRequest,
} from "../../../src/api/gen/auth-service.ts";
import type { Router } from "../../../src/grpc/service.ts";
import type { MethodSpec } from "../../../src/api/method.ts";
import { freePorts } from "../cluster.ts";
import { until } from "../tools.ts";

export const ROOT_PASSWORD = "root's own";

/** Users beside root, with the prefix of the keys that they may read and write; null for a user without a role. */
export const USERS: Readonly<Record<string, string | null>> = {
  rita: "right/",
  walt: "wrong/",
  noah: null,
};

const silent: MemberLogger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  flush() {},
  dropped: 0,
  nameMember() {},
};
const NEVER: AbortSignal = new AbortController().signal;
export const ANONYMOUS: Caller = {
  header: () => undefined,
  remoteAddress: "192.0.2.1:5",
  certificate: null,
};

/** A caller with a client certificate for this common name. */
export function certified(name: string): Caller {
  const certificate = { subject: { CN: name } } as PeerCertificate;
  return { ...ANONYMOUS, certificate };
}

export function bearer(token: string): Caller {
  return { ...ANONYMOUS, header: (name) => (name === "token" ? token : undefined) };
}

export class AuthMember {
  readonly running: Running;
  readonly endpoint: string;
  /** Calls methods without a socket, so that a test can choose the certificate of the caller. */
  readonly local: LocalCalls;
  readonly client: Client;
  readonly #router: Router;
  readonly #folder: string;

  /** Starts a cluster of one member, with authentication off and without users. */
  static async start(
    flags: readonly string[] = [],
    log: MemberLogger = silent,
    memoryLimitBytes: number | null = null,
  ): Promise<AuthMember> {
    const folder = mkdtempSync(join(tmpdir(), "quorate-auth-"));
    const [client = 0, peer = 0] = await freePorts(2);
    const urls = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`] as const;
    const config = loadConfig(
      [
        `--data-dir=${join(folder, "data")}`,
        `--listen-client-urls=${urls[0]}`,
        `--advertise-client-urls=${urls[0]}`,
        `--listen-peer-urls=${urls[1]}`,
        `--initial-advertise-peer-urls=${urls[1]}`,
        `--initial-cluster=default=${urls[1]}`,
        "--heartbeat-interval=50",
        "--election-timeout=500",
        "--bcrypt-cost=4",
        ...flags,
      ],
      {},
      memoryLimitBytes,
    );
    const fatal = (error: unknown): never => {
      throw error;
    };
    const running = await serve({
      config: { ...config, clientCertAuth: true },
      logger: log,
      onEnd: fatal,
      onFatal: fatal,
    });
    const member = new AuthMember(running, urls[0].replace("http://", ""), folder);
    await until("the member leads", 60_000, () => running.member.replica.isLeader());
    return member;
  }

  private constructor(running: Running, endpoint: string, folder: string) {
    this.running = running;
    this.endpoint = endpoint;
    this.#folder = folder;
    const onError = (error: unknown): never => {
      throw error;
    };
    const { contexts, services } = running.member;
    this.#router = buildRouter(
      contexts,
      services.routing,
      new StreamWatchdog(),
      onError,
      new HealthService(),
    );
    this.local = new LocalCalls({ router: this.#router, observer: null, onError });
    this.client = new Client(endpoint, credentials.createInsecure(), {
      "grpc.use_local_subchannel_pool": 1,
    });
  }

  /** Whether this release has the method. */
  serves(path: string): boolean {
    return this.#router.has(path);
  }

  /** Advances the monotonic clock of this process, and so of the member. */
  advance(milliseconds: number): void {
    const now = performance.now.bind(performance);
    performance.now = () => now() + milliseconds;
  }

  ask<Request, Response>(
    caller: Caller,
    method: MethodSpec<Request, Response>,
    request: Request,
  ): Promise<Response> {
    return this.local.unary(caller, method, request, NEVER);
  }

  async token(name: string, password: string): Promise<string> {
    return (await this.ask(ANONYMOUS, Auth.authenticate, { name, password })).token;
  }

  async asRoot(): Promise<Caller> {
    return bearer(await this.token("root", ROOT_PASSWORD));
  }

  /** Adds root and `USERS`, each with a role of the same name and the name as password, and enables authentication. */
  async enableWithUsers(): Promise<void> {
    const ask: AuthMember["ask"] = (caller, method, request) => this.ask(caller, method, request);
    for (const [name, prefix] of Object.entries(USERS)) {
      await ask(ANONYMOUS, Auth.userAdd, authUserAddRequest({ name, password: name }));
      if (prefix === null) continue;
      await ask(ANONYMOUS, Auth.roleAdd, { name });
      await ask(ANONYMOUS, Auth.roleGrantPermission, onPrefix(name, prefix));
      await ask(ANONYMOUS, Auth.userGrantRole, { user: name, role: name });
    }
    const root = authUserAddRequest({ name: "root", password: ROOT_PASSWORD });
    await ask(ANONYMOUS, Auth.userAdd, root);
    await ask(ANONYMOUS, Auth.userGrantRole, { user: "root", role: "root" });
    await ask(ANONYMOUS, Auth.authEnable, {});
  }

  async stop(): Promise<void> {
    this.client.close();
    await this.running.stop();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** The request that gives a role all keys below `prefix`, which ends with "/". */
export function onPrefix(
  role: string,
  prefix: string,
): ReturnType<typeof authRoleGrantPermissionRequest> {
  const rangeEnd = Buffer.from(prefix.replace(/\/$/, "0"));
  const perm = permission({
    permType: PermissionType.readWrite,
    key: Buffer.from(prefix),
    rangeEnd,
  });
  return authRoleGrantPermissionRequest({ name: role, perm });
}

export function metadataOf(token: string | null): Metadata {
  const metadata = new Metadata();
  if (token !== null) metadata.set("token", token);
  return metadata;
}
