/** Logs certificates that expire soon. */
import type { Logger } from "../../../src/base/ports.ts";
import type { LoadedCertificate } from "./material.ts";

const DAY_MS = 24 * 3_600_000;
/**
 * The warning begins this long before a certificate expires, but not before the last fifth of its lifetime. That is 14 days for a
 * certificate of a year, and about 5 hours for one of a day. So short-lived certificates that are renewed in time cause none.
 */
const WARNING_MS = 14 * DAY_MS;
const LIFETIME_DIVISOR = 5;

export class ExpiryWatch {
  readonly #logger: Logger;
  /**
   * When each certificate was last logged. The key has its use, its serial, and whether it has expired, so that the expiry is
   * logged at once even if there was a warning on the same day.
   */
  #loggedMs = new Map<string, number>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Called every few seconds. Logs each certificate at most once a day. */
  check(certificates: readonly LoadedCertificate[], now: Date): void {
    // The map is recreated, so that it forgets certificates that were replaced.
    const logged = new Map<string, number>();
    for (const { use, path, serial, notBefore, notAfter } of certificates) {
      const leftMs = notAfter.getTime() - now.getTime();
      const lifetimeMs = notAfter.getTime() - notBefore.getTime();
      if (leftMs > Math.min(WARNING_MS, lifetimeMs / LIFETIME_DIVISOR)) continue;
      const key = `${use} ${serial} ${leftMs <= 0}`;
      const lastLoggedMs = this.#loggedMs.get(key);
      const isDue = lastLoggedMs === undefined || now.getTime() - lastLoggedMs >= DAY_MS;
      logged.set(key, isDue ? now.getTime() : lastLoggedMs);
      if (!isDue) continue;
      const fields = { use, path, serial, notAfter: notAfter.toISOString() };
      if (leftMs <= 0) this.#logger.error(fields, "a certificate has expired");
      else this.#logger.warn(fields, "a certificate expires soon");
    }
    this.#loggedMs = logged;
  }
}
