/** Restores from an archive as in its manual: `archive fetch`, `snapshot restore --log`, and a member that serves the data. */
import { rangeRequest } from "../../../../src/api/gen/kv.ts";
import { KV } from "../../../../src/api/gen/methods.ts";
import type { Client } from "../../../support/history/client.ts";
import { bytes } from "../../../support/history/requests.ts";
import { type Row, toRow } from "../../../support/history/state.ts";
import { check } from "../../../support/history/violation.ts";
import type { Archiver } from "./archiver.ts";
import type { Member } from "./member.ts";

/** The numbers of the restored members begin here. */
const NUMBER = 220;
const FOLDER = "/fetched";
const READS_MAX = 50;
const TIMEOUT_MS = 10_000;
const EXPLAINS = "a restore that fails says what is missing";

export interface Restored {
  readonly kind: "restored";
  readonly revision: number;
  readonly rows: readonly Row[];
}

export interface Rejected {
  readonly kind: "rejected";
  readonly message: string;
}

/** What `archive status` prints. */
export interface Status {
  readonly restorableFrom: string | null;
  readonly restorableTo: string | null;
  readonly gaps: readonly { readonly from: string; readonly to: string }[];
  readonly revision: number;
}

export interface RestoreParts {
  /** Runs the commands. */
  readonly tool: Archiver;
  /** Sends as the user root. */
  readonly asRoot: Client;
  readonly newMember: (number: number) => Member;
  /** Whether an object of the archive was damaged. */
  readonly isDamaged: () => boolean;
}

export class Restores {
  readonly #parts: RestoreParts;
  #members = 0;

  constructor(parts: RestoreParts) {
    this.#parts = parts;
  }

  /** Null if the command fails. */
  async status(bucket: string): Promise<Status | null> {
    const { code, printed } = await this.#parts.tool.command("status", bucket);
    return code === 0 ? (JSON.parse(printed) as Status) : null;
  }

  /** `target` has the flags that choose the state. */
  async restore(bucket: string, target: readonly string[]): Promise<Restored | Rejected> {
    const { tool, newMember, isDamaged } = this.#parts;
    const { disk } = tool.machine;
    disk.set(FOLDER, null, "rm");
    const { code, printed } = await tool.command("fetch", bucket, [`--dir=${FOLDER}`, ...target]);
    const {
      reason,
      message = "",
      base = "",
      log,
    } = JSON.parse(printed) as Partial<Record<string, string>>;
    if (code !== 0) {
      check(
        reason === "NotFound" || (reason === "SnapshotDamaged" && isDamaged()),
        EXPLAINS,
        () => printed,
      );
      return { kind: "rejected", message };
    }
    const member = newMember(NUMBER + this.#members++);
    member.machine.disk.set(FOLDER, disk.find(FOLDER), "copy");
    let revision: number;
    try {
      revision = await member.restore(base, { more: [`--log=${log}`, ...target] });
    } catch (thrown) {
      const error = thrown as Error & { readonly code?: string };
      check(error.code === "configuration", EXPLAINS, () => error.stack ?? "");
      member.leave();
      return { kind: "rejected", message: error.message };
    }
    const rows = await this.#read(member, revision);
    member.leave();
    return { kind: "restored", revision, rows };
  }

  async #read(member: Member, revision: number): Promise<readonly Row[]> {
    const { asRoot } = this.#parts;
    const request = rangeRequest({ key: bytes("\0"), rangeEnd: bytes("\0"), revision });
    for (let reads = 1; ; reads++) {
      await asRoot.sleep(100);
      const answer = await asRoot.call(member, KV.range, request, TIMEOUT_MS);
      if (answer.kind === "ok") return answer.response.kvs.map(toRow);
      check(reads < READS_MAX, "a restored cluster serves", () => `${member.name}: ${answer.text}`);
    }
  }
}
