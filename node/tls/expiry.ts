/** Logs certificates that expire soon. */
import type { Logger } from "../../src/base/ports.ts";
import type { LoadedCertificate } from "./material.ts";

const DAY_MS = 24 * 3_600_000;
/**
 * The warning begins this long before a certificate expires, but not before the last fifth of its lifetime. So certificates that
 * are renewed daily cause no warning.
 */
const WARNING_MS = 14 * DAY_MS;
const LIFETIME_SHARE = 5;

export class ExpiryWatch {
  readonly #logger: Logger;
  /** When each certificate was last logged, by use and serial. */
  #loggedMs = new Map<string, number>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Called every few seconds. Logs each certificate at most once a day. */
  check(certificates: readonly LoadedCertificate[], now: Date): void {
    const logged = new Map<string, number>();
    for (const { use, path, serial, notBefore, notAfter } of certificates) {
      const leftMs = notAfter.getTime() - now.getTime();
      const lifetime = notAfter.getTime() - notBefore.getTime();
      if (leftMs > Math.min(WARNING_MS, lifetime / LIFETIME_SHARE)) continue;
      const name = `${use} ${serial} ${leftMs <= 0}`;
      const last = this.#loggedMs.get(name);
      const due = last === undefined || now.getTime() - last >= DAY_MS;
      logged.set(name, due ? now.getTime() : last);
      if (!due) continue;
      const fields = { use, path, serial, notAfter: notAfter.toISOString() };
      if (leftMs <= 0) this.#logger.error(fields, "a certificate has expired");
      else this.#logger.warn(fields, "a certificate expires soon");
    }
    this.#loggedMs = logged;
  }
}
