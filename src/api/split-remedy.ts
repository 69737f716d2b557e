/** How a person ends a difference between members that no majority of witnesses decides. Members and `doctor` both print it. */
export const SPLIT_REMEDY =
  "Save a snapshot of each member, and find out which data is right. Make a member with that data the leader (`quorate ctl move-leader`), replace the members that differ from it, and run `quorate ctl alarm disarm` if an alarm is raised (docs/recovery.md).";
