/** How a user names stored data that is no longer needed, in `archive run --dismiss` and in the operator's annotation. */

/** A cluster's ID, optionally followed by "@" and the time at which one of its histories ends. */
export const DISMISSAL_PATTERN: RegExp = /^[0-9a-f]{1,16}(@[-0-9]+T[0-9:.]+Z)?$/i;

/** Returns the dismissal of exactly this state. Messages never print an ID alone, which does not say which state was meant. */
export function dismissalOf({
  clusterID,
  time,
}: Readonly<Record<"clusterID" | "time", string>>): string {
  return `${clusterID}@${time}`;
}

/**
 * Whether a dismissal names the state of this cluster at `toMs`. An ID alone matches any state here, so before anything is
 * deleted, it must be tied to one state, as `planDismissals` does.
 */
export function isDismissed(
  dismissed: readonly string[],
  clusterId: string,
  toMs: number,
): boolean {
  return dismissed.some((dismissal) => {
    const [id = "", time] = dismissal.split("@");
    return id.toLowerCase() === clusterId && (time === undefined || Date.parse(time) === toMs);
  });
}
