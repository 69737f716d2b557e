/**
 * Lets `quorate snapshot restore` start from a store that a member has set aside. Such a store has no log, and is not changed.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import { copyStore } from "../boot/copy-aside.ts";
import { openStateMachine } from "../boot/open-member.ts";
import { quietOptions } from "../boot/quiet-options.ts";
import type { Config } from "../../base/config/config.ts";
import { DataDir } from "../../replica/storage/data-dir.ts";
import type { MemberSource } from "./build-member.ts";
import { requireSingleMember } from "./directory-source.ts";
import type { OldCluster } from "./new-cluster.ts";

/** Whether the directory has LevelDB's files. */
export function isStore(path: string): boolean {
  return existsSync(join(path, "CURRENT"));
}

function refuseStoreInUse(path: string): void {
  const owner = new DataDir(dirname(dirname(path)), null);
  if (!basename(path).startsWith("store.") || !owner.hasMember || owner.storePath() !== path)
    return;
  throw new QuorateError(
    "configuration",
    `${path} is the store of a member, and without the log it may lack the last writes: name its data directory ${owner.root}, or a copy of the store if the log is lost`,
  );
}

export class StoreSource implements MemberSource {
  readonly digest: Buffer;
  readonly #path: string;
  readonly #config: Config;

  /** `config` is the configuration of the new member. */
  constructor(path: string, config: Config) {
    requireSingleMember(config);
    refuseStoreInUse(resolve(path));
    this.#path = path;
    this.#config = config;
    const names = readdirSync(path).toSorted();
    // LevelDB's manifest describes every table, and ORIGIN has a random ID.
    const hash = createHash("sha256");
    for (const name of names.filter((each) => /^(?:MANIFEST-\d+|ORIGIN)$/.test(each)))
      hash.update(readFileSync(join(path, name)));
    this.digest = hash.digest();
  }

  async fill(path: string): Promise<OldCluster> {
    await mkdir(path, { mode: 0o700 });
    await copyStore(this.#path, path);
    const { options, failed } = quietOptions(this.#config);
    const opening = openStateMachine(options, path, { memberId: NO_MEMBER });
    const machine = await Promise.race([opening, failed]);
    const old = { revision: machine.store.revision, term: machine.appliedTerm };
    await machine.close();
    return { ...old, keeps: "nothing" };
  }

  async close(): Promise<void> {}
}
