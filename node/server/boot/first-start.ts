/** Checks the first start of a member that has no operator. If that start fails, removes the files that it has created. */
import { existsSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { HostUrl } from "../../../src/base/urls.ts";
import { defaultLimits } from "../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../src/grpc/server.ts";
import type { Config } from "../../base/config/config.ts";
import { isUnix } from "../../base/config/urls.ts";
import { listenAll } from "../http/listen.ts";
import { DataDir } from "../../replica/storage/data-dir.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import type { MemberTls } from "../../base/tls/credentials.ts";
import { takeLock } from "./open-member.ts";

export class FirstStart {
  readonly #config: Config;
  readonly #dataDir: DataDir;
  /** The directories that only this member writes to, and that do not exist yet. */
  readonly #newOwnDirs: readonly string[];
  /** The parents of those directories that do not exist yet, deepest first. Other members may use them too. */
  readonly #newParentDirs: readonly string[];

  /**
   * Notes which directories do not exist yet, so call it before anything is created. Returns null if the member already has data,
   * or runs under an operator.
   */
  static of(config: Config): FirstStart | null {
    const dataDir = new DataDir(config.dataDir, config.walDir);
    return config.bootDir !== null || dataDir.hasMember ? null : new FirstStart(config, dataDir);
  }

  private constructor(config: Config, dataDir: DataDir) {
    this.#config = config;
    this.#dataDir = dataDir;
    // `fixtures` holds the self-signed certificates.
    const own = [dataDir.member, join(dataDir.root, "fixtures")];
    this.#newOwnDirs = own.filter((path) => !existsSync(path));
    const parents = [dataDir.root, dataDir.wal].flatMap((path) => absentPaths(resolve(path)));
    this.#newParentDirs = parents.toSorted((a, b) => b.length - a.length);
  }

  /**
   * Tries to listen on all of the member's URLs, and rejects with "configuration" if that fails. Without this check, a bad client
   * URL would show only once the member runs. By then the member may have voted, so its data could no longer be deleted.
   */
  async checkAddresses(tls: MemberTls): Promise<void> {
    const { listenPeerUrls, listenClientUrls, listenClientHttpUrls } = this.#config;
    const server = new GrpcServer({
      router: new Map(),
      http: null,
      limits: { ...defaultLimits, connectionsMax: 0 },
      observer: null,
      onError: () => {},
    });
    try {
      // Unix sockets are not checked, because they may be in the data directory, which does not exist yet.
      const check = (
        flag: string,
        urls: readonly HostUrl[],
        credentials: Credentials,
      ): Promise<void> =>
        listenAll(
          server,
          flag,
          urls.filter((url) => !isUnix(url)),
          credentials,
          this.#config,
        );
      await check("listen-peer-urls", listenPeerUrls, tls.peer);
      await check("listen-client-urls", listenClientUrls, tls.client);
      await check("listen-client-http-urls", listenClientHttpUrls, tls.client);
      await check("listen-metrics-urls", this.#config.listenMetricsUrls, tls.client);
    } finally {
      await server.close();
    }
  }

  /**
   * Deletes what this start has created. Deletes nothing if the directory has a member's identity by now, or if another process
   * is using it. Never rejects.
   */
  async undo(): Promise<void> {
    const dataDir = this.#dataDir;
    try {
      if (this.#newOwnDirs.some((path) => existsSync(path))) {
        // `takeLock` throws if another member uses the directory. etcd and a restore do not take that lock, so `checkForeign`
        // first looks for their files, and throws if there are any.
        dataDir.checkForeign();
        const lock = await takeLock(dataDir);
        try {
          if (dataDir.hasMember) return;
          for (const path of this.#newOwnDirs) rmSync(path, { recursive: true, force: true });
        } finally {
          await lock.close();
        }
      }
      // `rmdirSync` throws at the first directory that is not empty. So a log in --wal-dir stays: it may belong to another
      // member.
      for (const path of this.#newParentDirs) if (existsSync(path)) rmdirSync(path);
    } catch {
      // The error of the start matters more, and the next start can use what is left.
    }
  }
}

/** Returns the path and its parents, up to the first one that exists, which is left out. */
function absentPaths(path: string): string[] {
  return existsSync(path) || dirname(path) === path ? [] : [path, ...absentPaths(dirname(path))];
}
