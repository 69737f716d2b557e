/** What the parts of a member see of it. The only import against the order of the folders; as a type, it loads nothing. */
import type { Member } from "../member/member.ts";

/** Without what only the process and the member itself may call. */
export type MemberContext = Omit<
  Member,
  | "start"
  | "stop"
  | "trimLogCache"
  | "snapshots"
  | "integrity"
  | "version"
  | "openMachine"
  | "leaderChanges"
>;
