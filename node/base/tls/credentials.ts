/**
 * Holds the certificates for client connections or for peer connections, and reloads them when their files change. New handshakes
 * use the new certificates, and open connections stay unless their other end has lost its trust (`open-connections.ts`). If the
 * new files are invalid, the member logs why and keeps the old certificates.
 *
 * The material is the parsed content of the files. A flaw is a reason why a peer or a client would reject certificates that can
 * be parsed. Most flaws are found by a trial: a handshake of the member with itself (`trial.ts`).
 */
import { X509Certificate } from "node:crypto";
import type { Duplex } from "node:stream";
import { createSecureContext, type PeerCertificate, type TLSSocket } from "node:tls";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { dialHost, withoutPort } from "../../../src/base/urls.ts";
import { addressOf } from "../../../src/grpc/peer.ts";
import type { GrpcServer } from "../../../src/grpc/server.ts";
import { SENT_NOTHING, type TlsListenerOptions } from "../../../src/grpc/tls.ts";
import { findRejection } from "../../../src/x509/chain.ts";
import { findNameError } from "../../../src/x509/hosts.ts";
import { findReasonToKeep } from "./advertised-hosts.ts";
import { checkClient, findCertificateError, findLostTrust } from "./certificate-checks.ts";
import { ExpiryWatch } from "./expiry.ts";
import { shakeHands } from "./handshake.ts";
import { LogLimit } from "./log-limit.ts";
import {
  areFilesEqual,
  buildMaterial,
  type FileSet,
  filesOf,
  type Material,
  readFiles,
  rejectUnfinished,
  withRemovedCas,
} from "./material.ts";
import { type AskToLeave, OpenConnections } from "./open-connections.ts";
import { PlaintextUse } from "./plaintext.ts";
import type { TlsSettings } from "../config/tls.ts";
import { findFlaws, type Flaw, flawOf } from "./trial.ts";
import { watchFiles } from "./watch-files.ts";

/** Certificate and key are rarely written at the same moment, so events within this time are one change. */
const SETTLE_MS = 100;
/** Files that do not match are an error only after this time. Until then they may be half written. */
const HALF_WRITTEN_MS = 1_000;
/** At most this many hosts are recorded between two calls of `takeFailedHandshakes`. */
const REJECTED_HOSTS_MAX = 8;

export interface FailedHandshakes {
  readonly count: number;
  /** The reason for the latest rejection. */
  readonly reason: string;
}

export class Credentials {
  readonly settings: TlsSettings;
  readonly #logger: Logger;
  readonly #servers: Set<GrpcServer> = new Set();
  readonly #expiry: ExpiryWatch;
  readonly #connections: OpenConnections;
  /** Limits the lines about rejected connections. The metric counts all. */
  readonly #logLimit: LogLimit = new LogLimit();
  #material: Material;
  #files: FileSet;
  /** The flaws that a trial handshake (`trial.ts`) has found in the current certificates. */
  #trialFlaws: readonly Flaw[] = [];
  #stopWatching: () => void = () => {};
  #settleTimer: NodeJS.Timeout | null = null;
  #isReloading = false;
  #needsAnotherReload = false;
  /** Why the current files cannot be used, and since when; null if they can. */
  #invalid: { readonly reason: string; readonly sinceMs: number; logged: boolean } | null = null;
  #failedHandshakes = new Map<string, FailedHandshakes>();
  /** Plaintext connections to listeners that also accept TLS. */
  readonly plaintext: PlaintextUse;
  /** Failed handshakes, and clients whose certificate was not accepted. */
  rejectedConnections = 0;
  /** How often changed files were loaded. */
  reloads = 0;
  /** How often changed files were invalid. */
  failures = 0;
  /** Returns the member's host names. The certificate must be valid for one of them, unless the list is empty. */
  hosts: () => readonly string[] = () => [];
  /** Called after a handshake with a client certificate. Peers, whose addresses are checked later, are left out. */
  onClientAccepted: (leaf: PeerCertificate, remoteAddress: string) => void = () => {};
  /** The hosts of the advertised client URLs. Clients may use others, so only a reload checks them (`advertised-hosts.ts`). */
  advertisedHosts: readonly string[] = [];

  /** Reads all files and begins to watch them. Rejects with a "configuration" error that names the file and the reason. */
  static async open(settings: TlsSettings, logger: Logger): Promise<Credentials> {
    const files = await readFiles(settings);
    const material = buildMaterial(settings, files, new Date());
    const credentials = new Credentials(settings, logger, material, files);
    credentials.#trialFlaws = await findFlaws(settings, material);
    credentials.#logWarnings();
    const paths = filesOf(settings).map(({ path }) => path);
    if (paths.length > 0) {
      credentials.#stopWatching = watchFiles(paths, () => credentials.#onMaybeChanged());
    }
    return credentials;
  }

  private constructor(settings: TlsSettings, logger: Logger, material: Material, files: FileSet) {
    this.settings = settings;
    this.#logger = logger;
    this.#material = material;
    this.#files = files;
    this.plaintext = new PlaintextUse(settings.side, logger);
    this.#connections = new OpenConnections(settings.side, logger);
    this.#expiry = new ExpiryWatch(logger);
    this.#expiry.check(material.loaded, new Date());
  }

  get material(): Material {
    return this.#material;
  }

  /** The reasons why other members or clients would reject the current certificates. */
  get flaws(): readonly Flaw[] {
    return [...this.#trialFlaws, ...this.#nameFlaws(this.#material)];
  }

  /** Returns a flaw if the certificate is valid for none of the member's host names. */
  #nameFlaws({ leaf }: Material): Flaw[] {
    const { pair, selfSigned } = this.settings;
    if (pair === null || leaf === null || selfSigned !== null) return [];
    // For each host, why the certificate is not valid for it, or null if it is valid. Without hosts, there is no flaw.
    const reasons = this.hosts().map((host) => findNameError(leaf, host));
    const [firstReason = null] = reasons;
    const isValidForSomeHost = reasons.includes(null);
    if (firstReason === null || isValidForSomeHost) return [];
    return [flawOf(pair.certificate, "server", "verified", firstReason)];
  }

  #logWarnings(): void {
    const flaws = this.#trialFlaws.map(({ message }) => message);
    for (const text of new Set([...this.#material.warnings, ...flaws])) this.#logger.warn({}, text);
  }

  /**
   * Returns the TLS options for the listeners of `server`, and registers `server` for reloaded certificates. Throws if there is
   * no certificate.
   */
  listenerOptions(server: GrpcServer, allowPlaintext: boolean): TlsListenerOptions {
    const { settings } = this;
    const { server: context } = this.#material;
    if (context === null) {
      throw new QuorateError("configuration", `the ${settings.side} side has no certificate`);
    }
    this.#servers.add(server);
    const askToLeave: AskToLeave = (socket) => server.drainConnection(socket);
    const requireClientCertificate = { requestCert: true, rejectUnauthorized: true };
    return {
      options: { ...context, ...(settings.clientsMustProve ? requireClientCertificate : {}) },
      checkClient: settings.clientsMustProve
        ? (socket) => this.#checkClient(socket, askToLeave)
        : null,
      onRejected: (remoteAddress, reason) => {
        this.rejectedConnections++;
        if (reason !== SENT_NOTHING) this.#countFailedHandshake(withoutPort(remoteAddress), reason);
        if (!this.#logLimit.admits()) return;
        const fields = { side: settings.side, remoteAddress, reason };
        this.#logger.warn(fields, "rejected a TLS connection");
      },
      allowPlaintext,
      onPlaintext: (remoteAddress) => this.plaintext.begin(remoteAddress),
    };
  }

  #checkClient(socket: TLSSocket, askToLeave: AskToLeave): ReturnType<typeof checkClient> {
    const leaf = socket.getPeerCertificate(true);
    // Tracking begins before the check ends, because a reload may come while the check waits for DNS.
    this.#connections.add(socket, leaf, askToLeave);
    const reason = checkClient(this.settings, this.#material, leaf, socket.remoteAddress ?? "");
    if (reason === null) this.onClientAccepted(leaf, addressOf(socket));
    return reason;
  }

  /**
   * Returns, by host, the handshakes that have failed since the last call. They also count in
   * `rejectedConnections`.
   */
  takeFailedHandshakes(): ReadonlyMap<string, FailedHandshakes> {
    const taken = this.#failedHandshakes;
    this.#failedHandshakes = new Map();
    return taken;
  }

  #countFailedHandshake(host: string, reason: string): void {
    const count = this.#failedHandshakes.get(host)?.count ?? 0;
    if (count > 0 || this.#failedHandshakes.size < REJECTED_HOSTS_MAX)
      this.#failedHandshakes.set(host, { count: count + 1, reason });
  }

  /**
   * Makes a TLS connection over `socket`, with the current certificates. Resolves once `host` has proved its identity. If a
   * reload ends the trust in `host`'s certificate, `onDistrusted` is called, and the connection is closed a few seconds later.
   */
  connect(host: string, socket: Duplex, onDistrusted: () => void = ignore): Promise<TLSSocket> {
    const { settings } = this;
    const material = this.#material;
    const { client, trusted, revoked } = material;
    const bareHost = dialHost(host);
    const context = client ?? createSecureContext({ ...settings.protocol });
    return shakeHands(socket, bareHost, context, (secure) => {
      // With --peer-auto-tls each member makes its own certificate. As in etcd, that encrypts but proves no identity.
      if (settings.selfSigned !== null) return null;
      const rejection = findRejection(secure, trusted, "server");
      if (rejection !== null) return rejection.reason;
      const leaf = secure.getPeerCertificate(true);
      this.#connections.add(secure, leaf, onDistrusted);
      return (
        findNameError(new X509Certificate(leaf.raw), bareHost) ??
        findCertificateError(settings, revoked, leaf) ??
        (material === this.#material ? null : findLostTrust(settings, this.#material, leaf))
      );
    });
  }

  close(): void {
    this.#stopWatching();
    if (this.#settleTimer !== null) clearTimeout(this.#settleTimer);
    this.#servers.clear();
  }

  #onMaybeChanged(): void {
    this.#settleTimer ??= setTimeout(() => {
      this.#settleTimer = null;
      void this.#reloadOneAtATime();
    }, SETTLE_MS).unref();
  }

  /** Reloads the files, one reload at a time. If they may have changed during a reload, another reload follows. */
  async #reloadOneAtATime(): Promise<void> {
    if (this.#isReloading) {
      this.#needsAnotherReload = true;
      return;
    }
    this.#isReloading = true;
    try {
      await this.#reload();
    } finally {
      this.#isReloading = false;
    }
    if (!this.#needsAnotherReload) return;
    this.#needsAnotherReload = false;
    this.#onMaybeChanged();
  }

  /** Whether the files have changed and cannot be loaded, so that the old certificates stay in use. */
  get hasInvalidFiles(): boolean {
    return this.#invalid?.logged === true;
  }

  async #reload(): Promise<void> {
    const now = new Date();
    this.#expiry.check(this.#material.loaded, now);
    try {
      const files = await readFiles(this.settings);
      if (!areFilesEqual(files, this.#files)) await this.#load(files, now);
      this.#invalid = null;
    } catch (error) {
      this.#onInvalid(QuorateError.from(error).message, performance.now());
    }
  }

  /** Switches to `files`. Throws if it keeps some or all of the current ones. */
  async #load(files: FileSet, now: Date): Promise<void> {
    const { settings } = this;
    const material = buildMaterial(settings, files, now);
    rejectUnfinished(settings, files, this.#files);
    const reasonToKeep =
      this.#trialFlaws.length === 0
        ? await findReasonToKeep(this.advertisedHosts, this.#material, material)
        : null;
    if (reasonToKeep !== null && settings.pair !== null) {
      // A revocation, or a change of the trusted CAs, must not wait for the right certificate.
      const { certificate, key } = settings.pair;
      const pairFiles = [...this.#files].filter(([path]) =>
        [certificate.path, key.path].includes(path),
      );
      const withOldPair = new Map([...files, ...pairFiles]);
      if (!areFilesEqual(withOldPair, this.#files)) await this.#load(withOldPair, now);
      throw new QuorateError(
        "configuration",
        `--${certificate.flag}=${certificate.path}: ${reasonToKeep}`,
      );
    }
    const trialFlaws = await findFlaws(settings, material);
    this.#rejectIfWorse(material, trialFlaws);
    this.#adopt(withRemovedCas(material, this.#material), trialFlaws);
    this.#files = files;
  }

  /**
   * Throws if the new certificates would break connections that work now. That depends on which connections a new flaw breaks:
   * - Every connection ("all"): throws, unless every connection fails already.
   * - Those whose other end trusts only this member's CAs ("sameTrust"): does not throw, because the other end may trust more. So
   *   a CA can always be removed, which is necessary if its key was stolen.
   * - Those whose other end verifies certificates: throws, unless the member already fails in that role, or the certificate that
   *   clients see has not changed.
   */
  #rejectIfWorse(material: Material, trialFlaws: readonly Flaw[]): void {
    const isCertain = ({ fails }: Flaw): boolean => fails !== "sameTrust";
    // The roles, server or client, in which the current certificates already fail.
    const failingRoles = new Set(this.flaws.filter(isCertain).map(({ role }) => role));
    // Clients verify with their own CAs, so an unchanged certificate is as good for them as before.
    const isUnchangedForClients =
      this.settings.side === "client" &&
      material.inUse?.certificate === this.#material.inUse?.certificate;
    const allConnectionsFailAlready = this.#trialFlaws.some(({ fails }) => fails === "all");
    const breaksWhatWorks = (flaw: Flaw): boolean => {
      if (flaw.fails === "all") return !allConnectionsFailAlready;
      return isCertain(flaw) && !isUnchangedForClients && !failingRoles.has(flaw.role);
    };
    const worse = [...trialFlaws, ...this.#nameFlaws(material)].find(breaksWhatWorks);
    if (worse !== undefined) throw new QuorateError("configuration", worse.message);
  }

  #adopt(material: Material, trialFlaws: readonly Flaw[]): void {
    const { server } = material;
    if (server !== null) for (const each of this.#servers) each.setSecureContext(server);
    this.#material = material;
    this.#trialFlaws = trialFlaws;
    this.reloads++;
    this.#logWarnings();
    for (const { use, path, serial, notAfter } of material.loaded) {
      this.#logger.info(
        { use, path, serial, notAfter: notAfter.toISOString() },
        "reloaded certificates",
      );
    }
    this.#connections.review((leaf) => findLostTrust(this.settings, material, leaf));
  }

  /** Logs invalid files once the same reason has lasted for `HALF_WRITTEN_MS`. Until then, schedules another reload. */
  #onInvalid(reason: string, nowMs: number): void {
    if (this.#invalid?.reason !== reason) this.#invalid = { reason, sinceMs: nowMs, logged: false };
    if (nowMs - this.#invalid.sinceMs < HALF_WRITTEN_MS) {
      setTimeout(() => this.#onMaybeChanged(), HALF_WRITTEN_MS).unref();
    } else if (!this.#invalid.logged) {
      this.#invalid.logged = true;
      this.failures++;
      const { side } = this.settings;
      this.#logger.error({ side, reason }, "could not load new certificates, keeping the old ones");
    }
  }
}

function ignore(): void {}

export interface MemberTls {
  readonly client: Credentials;
  readonly peer: Credentials;
  close(): void;
}
