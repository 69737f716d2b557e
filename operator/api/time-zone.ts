/**
 * Checks whether the runtime knows an IANA time zone. The schema only checks the form of the name. The operator computes local
 * times with `Intl`, because `Temporal` rejects names that existing resources may have, such as PST and IST.
 */

export function isTimeZone(name: string): boolean {
  try {
    new Intl.DateTimeFormat("en-US", { timeZone: name });
    return true;
  } catch {
    return false;
  }
}
