/**
 * Starts and stops a member as the operator's boot file (src/api/boot.ts) says. The file is read once a second, before and while
 * the member runs. Its rules are in `operator/DESIGN.md`.
 *
 * The process reports one of these phases: AwaitingTicket (the disk is empty, and no ticket can be used), Starting, Running, or
 * Fenced (the disk has data, but the member must not serve it). A ticket can also force a new cluster, in which this member is
 * the only one and keeps its data.
 *
 * A pod or disk that was copied from another namespace must not join the cluster there. Such a copy may only force a new cluster.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { QuorateError } from "../../../src/base/errors.ts";
import type { BootFile } from "../../../src/api/boot.ts";
import type { Bootstrap } from "./bootstrap.ts";
import type { Config } from "../../base/config/config.ts";
import { DataDir } from "../../replica/storage/data-dir.ts";
import type { MemberLogger } from "../../base/runtime/logger.ts";
import type { PeerDialer } from "../../replica/peer/dialer.ts";
import { REMOVED_REFUSAL } from "../../replica/peer/handshake.ts";
import { restartInPlace } from "../../base/runtime/restart-process.ts";
import { bootstrapByTicket } from "./ticket-bootstrap.ts";
import { readBootDisk, readHosts, readProgress } from "./boot-disk.ts";
import { bootFilePath, EMPTY_BOOT_FILE, readBootFile } from "./boot-file.ts";
import type { BootStatus, LiveMember } from "../http/boot-status.ts";
import { type BootDecision, type BootDisk, decideBoot } from "./decide.ts";
import { ForceNewError, type ForceOptions } from "./force-new.ts";
import type { ProbeServer } from "../http/probe-server.ts";

const POLL_MS = 1_000;
/**
 * The pause after a failed attempt to force a new cluster. It is long, since the cause may last and each attempt reads all data.
 */
const FORCE_RETRY_MS = 15_000;

/** A graceful stop first transfers leadership, and lets running calls end. */
export type StopMode = "graceful" | "abrupt";

export interface BootOptions {
  readonly config: Config;
  /** --boot-dir. */
  readonly directory: string;
  readonly logger: MemberLogger;
  readonly dial: PeerDialer;
  readonly status: BootStatus;
  readonly probes: ProbeServer;
  /** Called when the process should end, so that its supervisor restarts it. */
  readonly onEnd: (reason: string) => void;
}

/** How to open the member. Both fields are null for the ordinary start of a member that already has data. */
export interface BootStart {
  readonly bootstrap: Bootstrap | null;
  readonly force: ForceOptions | null;
}

export class Boot {
  readonly #options: BootOptions;
  readonly #bootFilePath: string;
  readonly #dataDir: DataDir;
  readonly #hosts: string = readHosts();
  #timer: NodeJS.Timeout | null = null;
  #polling = false;
  /** Stops the running member. */
  #stopRunningMember: ((mode: StopMode) => Promise<void>) | null = null;
  /** The state of the disk. It is cached once a member has run, so that a disk that may be slow is not read every second. */
  #disk: BootDisk | null = null;
  /** The nonce (the unique ID) of the ticket by which this process forces a new cluster. */
  #forceNonce: string | null = null;
  /** What was wrong with the boot file when it was last read; null if it was valid. */
  #fileError: string | null = null;

  constructor(options: BootOptions) {
    const { config, directory } = options;
    this.#options = options;
    this.#bootFilePath = bootFilePath(directory, config.name);
    this.#dataDir = new DataDir(config.dataDir, config.walDir);
  }

  /**
   * Waits, without a time limit, until the boot file allows a member on this disk, and then calls `openMember`. Tries again after
   * errors that may be temporary, and rejects with any other error of `openMember`.
   */
  async open<T>(openMember: (start: BootStart) => Promise<T>): Promise<T> {
    for (;;) {
      const start = await this.#prepareStart();
      let pauseMs = POLL_MS;
      if (start !== null) {
        this.#reportIdentity("idsOnly");
        this.#options.status.set("Starting", "opening the log and the store");
        this.#startPolling();
        try {
          return await openMember(start);
        } catch (error) {
          this.close();
          this.#onOpenFailure(error);
          if (error instanceof ForceNewError) pauseMs = FORCE_RETRY_MS;
        }
      }
      await sleep(pauseMs);
    }
  }

  /** Records that the member is running. `stop` is called when the boot file no longer allows the member to run. */
  run(member: LiveMember, stop: (mode: StopMode) => Promise<void>): void {
    // If this was a copy from another namespace, it has now forced a new cluster, and so is no longer a copy.
    this.#options.status.copyOf = null;
    this.#options.status.run(member);
    this.#stopRunningMember = stop;
    this.#disk = {
      identity: member.replica.identity,
      removed: this.#dataDir.isRemoved,
      foreign: null,
    };
  }

  /** Records on the disk that the cluster has removed this member, so that no member starts on this disk again. */
  onRemoved(reason: string): void {
    this.#dataDir.markRemoved(reason);
    if (this.#disk !== null) this.#disk = { ...this.#disk, removed: true };
    void this.#poll();
  }

  close(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  #startPolling(): void {
    this.#timer ??= setInterval(() => void this.#poll(), POLL_MS);
  }

  /** Reads the boot file and the disk once. Returns how to open the member, or null if the member may not start yet. */
  async #prepareStart(): Promise<BootStart | null> {
    const { status, logger } = this.#options;
    const decision = await this.#decide();
    switch (decision.kind) {
      case "start":
        return { bootstrap: null, force: null };
      case "await":
        this.#reportNotServing("AwaitingTicket", decision.reason);
        return null;
      case "fenced":
        if (status.phase !== "Fenced") this.#reportIdentity("withLogEnd");
        this.#reportNotServing("Fenced", decision.reason);
        return null;
      case "forceNew": {
        const { nonce, incarnation } = decision.ticket;
        logger.warn({ nonce, incarnation }, "boot ticket forces a new cluster from this member");
        this.#forceNonce = nonce;
        return { bootstrap: null, force: { nonce, fenceIncarnation: incarnation } };
      }
      default: // "bootstrap" or "join"
        return await this.#prepareNewMember(decision);
    }
  }

  /** Prepares the first start on an empty disk, which creates or joins a cluster. Returns null if that is not possible yet. */
  async #prepareNewMember(
    decision: Extract<BootDecision, { kind: "bootstrap" | "join" }>,
  ): Promise<BootStart | null> {
    const { config, dial, logger } = this.#options;
    const { mode, nonce, incarnation } = decision.ticket;
    const outcome = await bootstrapByTicket(decision, config, dial);
    if (outcome.kind === "waiting") {
      // If the ticket contradicts the cluster (`refused`), the member needs another ticket. Otherwise the cluster is only not
      // ready yet.
      this.#reportNotServing(outcome.refused ? "AwaitingTicket" : "Starting", outcome.reason);
      return null;
    }
    logger.info({ mode, nonce, incarnation }, "boot ticket allows this member to start");
    return { bootstrap: outcome.bootstrap, force: null };
  }

  /**
   * Reads the boot file and decides what the member may do. If the file is invalid, the member may not start. Also updates
   * `#fileError`, and `status.copyOf`, which names the namespace from which the pod or its disk was copied.
   */
  async #decide(): Promise<BootDecision> {
    const { config, status } = this.#options;
    const pod = { advertised: config.advertisePeerUrls[0] ?? "", hosts: this.#hosts };
    const disk = this.#disk ?? readBootDisk(this.#dataDir, pod);
    status.copyOf = disk.copyOf ?? null;
    let file: BootFile = EMPTY_BOOT_FILE;
    let fileError: string | null = null;
    try {
      file = await readBootFile(this.#bootFilePath);
    } catch (error) {
      fileError = QuorateError.from(error).message;
    }
    if (fileError !== null && fileError !== this.#fileError) {
      this.#options.logger.error({ reason: fileError }, "invalid boot file");
    }
    this.#fileError = fileError;
    const decision = decideBoot(file, disk);
    // A removed member reports its removal even if the file is invalid.
    if (fileError === null || disk.removed) return decision;
    return { kind: disk.identity === null ? "await" : "fenced", reason: fileError };
  }

  /** Reads the boot file and acts on it. Runs while the member starts, while it runs, and after it was stopped. */
  async #poll(): Promise<void> {
    if (this.#polling) return;
    this.#polling = true;
    try {
      const decision = await this.#decide();
      // An invalid file does not stop a running member, unless the cluster has removed the member.
      if (this.#fileError === null || this.#disk?.removed === true)
        await this.#enforceDecision(decision);
    } catch (error) {
      this.#options.logger.warn(
        { reason: QuorateError.from(error).message },
        "could not apply boot file",
      );
    } finally {
      this.#polling = false;
    }
  }

  /**
   * Acts if the current phase no longer fits the decision. A member that was stopped is never opened again in the same process.
   * Instead, the process restarts, and `open` then follows the boot file.
   */
  async #enforceDecision(decision: BootDecision): Promise<void> {
    const { status } = this.#options;
    switch (status.phase) {
      case "Running":
        if (decision.kind === "fenced") {
          const mode = decision.byUser === true ? "graceful" : "abrupt";
          await this.#stopMember("Fenced", decision.reason, mode);
        } else if (decision.kind === "forceNew") {
          await this.#stopMember("Starting", "forcing a new cluster from this member", "abrupt");
          this.#restart();
        }
        break;
      case "Fenced":
        if (decision.kind === "fenced") this.#reportNotServing("Fenced", decision.reason);
        else this.#restart();
        break;
      default: {
        // The member is being opened, which cannot be canceled. So if the file now fences the member, or has another ticket that
        // forces a new cluster, the process restarts and then follows the new file at once.
        const isTicketInProgress =
          decision.kind === "forceNew" && decision.ticket.nonce === this.#forceNonce;
        const forbidsStart = decision.kind === "fenced" || decision.kind === "forceNew";
        if (forbidsStart && !isTicketInProgress) this.#restart();
      }
    }
  }

  async #stopMember(phase: "Fenced" | "Starting", reason: string, mode: StopMode): Promise<void> {
    const { status, probes, logger } = this.#options;
    logger.warn({ phase, reason }, "member is no longer serving");
    // The status goes on showing the member's identity and progress after the stop. The next line sets the reason.
    status.keepLastState("");
    status.set(phase, reason);
    probes.use(null); // the boot status answers the probes again
    await this.#stopRunningMember?.(mode);
  }

  #restart(): void {
    const { logger, onEnd } = this.#options;
    logger.info({}, "restarting because the boot file has changed");
    // Record an orderly end, so that the next start does not take this restart for a crash.
    if (this.#dataDir.hasMember) this.#dataDir.writeLastRun(null);
    restartInPlace(logger);
    onEnd("the boot file has changed");
  }

  /** Handles a failed attempt to open the member. Returns if `open` should go on waiting, and otherwise rethrows `error`. */
  #onOpenFailure(error: unknown): void {
    const failure = QuorateError.from(error);
    if (error instanceof ForceNewError) {
      this.#reportIdentity("withLogEnd");
      this.#reportNotServing("Fenced", failure.message);
      return;
    }
    if (failure.message.startsWith(REMOVED_REFUSAL)) {
      // The cluster has removed this member. The next decision finds that on the disk, and reports the phase Fenced.
      this.#dataDir.markRemoved(failure.message);
      return;
    }
    // While the disk is still empty, a new ticket may correct a configuration error.
    if (failure.code !== "configuration" || this.#dataDir.hasMember) throw error;
    this.#reportNotServing("AwaitingTicket", failure.message);
  }

  #reportNotServing(phase: "AwaitingTicket" | "Fenced" | "Starting", reason: string): void {
    const { status, logger } = this.#options;
    if (phase === "AwaitingTicket") status.identify(null);
    if (status.set(phase, reason)) logger.warn({ phase, reason }, "member is not serving");
  }

  /** Reports the identity on the disk while no member runs. */
  #reportIdentity(detail: "idsOnly" | "withLogEnd"): void {
    const { status } = this.#options;
    if (!this.#dataDir.hasMember) return status.identify(null);
    const identity = this.#dataDir.readIdentity();
    const progress = detail === "withLogEnd" ? readProgress(this.#dataDir, identity) : null;
    status.identify(identity, progress);
  }
}
