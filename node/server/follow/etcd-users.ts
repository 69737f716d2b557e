/**
 * Copies etcd's users and roles during a live migration, in which this cluster follows a running etcd. Only a snapshot has the
 * password hashes, so a snapshot is read whenever etcd reports a change. Such reports need etcd 3.5. With an older etcd, the
 * users are copied only when a switch begins.
 */
import { open } from "node:fs/promises";
import { rmSync } from "node:fs";
import { join } from "node:path";
import {
  encodeFollowedUsers,
  type FollowedRecord,
  followedUsers,
} from "../../../src/api/gen/command.ts";
import type { Client } from "../../../src/client/client.ts";
import { nullIfUnimplemented } from "../../../src/client/error.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { sourceOf } from "../../../src/etcd-files/file-bytes.ts";
import { EtcdFile, importedRole } from "../../../src/etcd-files/import.ts";
import { EtcdBucket } from "../../../src/etcd-files/layout.ts";
import type { FollowedCommand } from "./source.ts";

export class EtcdUsers {
  readonly #replica: Replica;
  readonly #client: Client;
  /** False once etcd has turned out to be too old for the RPC `AuthStatus`. */
  #etcdHasAuthStatus = true;

  constructor(replica: Replica, client: Client) {
    this.#replica = replica;
    this.#client = client;
  }

  /** Whether etcd's users, roles, or permissions differ from this cluster's, judging by the auth revisions of the two. */
  async haveChanged(signal: AbortSignal): Promise<boolean> {
    if (!this.#etcdHasAuthStatus) return false;
    const status = await this.#client.auth.status({ signal }).catch(nullIfUnimplemented);
    if (status !== null) return status.revision !== this.#replica.machine.auth.revision;
    this.#etcdHasAuthStatus = false;
    return false;
  }

  /** Returns the command that copies the users of an etcd that does not report their changes. */
  async unreported(signal: AbortSignal): Promise<readonly FollowedCommand[]> {
    await this.haveChanged(signal);
    return this.#etcdHasAuthStatus ? [] : [await this.replacement(signal)];
  }

  /**
   * Returns a command that replaces all users and roles with those of etcd. Briefly needs disk space for etcd's whole database.
   */
  async replacement(signal: AbortSignal): Promise<FollowedCommand> {
    const path = join(this.#replica.config.dataDir, "member", "followed.db");
    const file = await open(path, "w+", 0o600);
    try {
      // The removed file takes space only until it is closed, even if the process is killed.
      rmSync(path);
      let size = 0;
      for await (const { bytes } of this.#client.maintenance.snapshot({ signal })) {
        await file.appendFile(bytes);
        size += bytes.length;
      }
      const database = await EtcdFile.open(sourceOf(file, size));
      const records = async (bucket: EtcdBucket): Promise<readonly FollowedRecord[]> =>
        (await database.rows(bucket)).map(([key, value]) => ({ key, value }));
      const usersAndRoles = followedUsers({
        auth: await records(EtcdBucket.auth),
        users: await records(EtcdBucket.users),
        roles: (await records(EtcdBucket.roles)).map(({ key, value }) => ({
          key,
          // Drops permissions with an empty key, which allow nothing in etcd, but would allow keys here.
          value: importedRole(value),
        })),
      });
      return {
        field: CommandField.followedUsers,
        body: Buffer.from(encodeFollowedUsers(usersAndRoles)),
      };
    } finally {
      await file.close();
    }
  }
}
