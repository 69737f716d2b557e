/**
 * A mark records the log index that a member had applied at a certain time. Log entries have no timestamps, so a restore to a
 * point in time relies on marks. Members check for new entries every second, so an entry is usually at most a second older than
 * the first mark at or after its index. This constant is the upper bound of that delay.
 *
 * A member that cannot guarantee the bound flags its mark as late. That happens if the member was down, slow, or cut off, or if
 * its clock was set.
 */
export const MARK_DELAY_MS_MAX = 2_500;
