/** When members and `doctor` say that a certificate is about to expire. */

/** A certificate that expires within this time is a warning. The alert has the same threshold. */
export const CERTIFICATE_WARNING_MS = 7 * 86_400_000;
/** Issuers renew well before this share of a certificate's lifetime is left: cert-manager at a third, and SPIRE at half. */
const OVERDUE_SHARE = 1 / 4;

/** Whether the certificate expires soon, and would have been renewed by now if that were automatic. */
export function isRenewalOverdue(leftMs: number, lifetimeMs: number): boolean {
  return leftMs < Math.min(CERTIFICATE_WARNING_MS, lifetimeMs * OVERDUE_SHARE);
}
