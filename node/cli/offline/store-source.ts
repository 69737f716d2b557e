/**
 * Lets `quorate snapshot restore` start from a store that a member has set aside. Such a store has no log, and is not changed.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import { copyStore } from "../../boot/copy-aside.ts";
import { openStateMachine } from "../../boot/open-member.ts";
import { quietOptions } from "../../boot/quiet-options.ts";
import type { Config } from "../../config/config.ts";
import type { StoreFormat } from "../../storage/data-dir.ts";
import type { MemberSource } from "./build-member.ts";
import { requireSingleMember } from "./directory-source.ts";
import type { OldCluster } from "./new-cluster.ts";

/** Whether the directory has LevelDB's files. */
export function isStore(path: string): boolean {
  return existsSync(join(path, "CURRENT"));
}

export class StoreSource implements MemberSource {
  readonly digest: Buffer;
  readonly storeFormat: StoreFormat;
  readonly #path: string;
  readonly #config: Config;

  /** `config` is the configuration of the new member. */
  constructor(path: string, config: Config) {
    requireSingleMember(config);
    this.#path = path;
    this.#config = config;
    const names = readdirSync(path).toSorted();
    this.storeFormat = names.some((name) => name.endsWith(".values")) ? 2 : 1;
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
