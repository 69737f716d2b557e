/** Declares the reasons that only events have. Events also use the reasons of conditions, which are in `reasons.ts`. */
import { info } from "./reasons.ts";

export const EVENT_REASONS = {
  OperationStarted: info("An operation has begun."),
  OperationCompleted: info("An operation has done its work."),
  OperationCanceled: info("An operation has ended early, and its QuorateTask was deleted."),
  OperationAbandoned: info(
    "An operation has ended early, for example to make room for a more urgent one. It begins again if it is still needed, unless a QuorateTask asked for it.",
  ),
  OperationFailed: info("An operation has failed.", "The message says why."),
  TaskFailed: info("A QuorateTask failed.", "The message says why."),
  SpaceRepaired: info("The alarm NOSPACE has ended, and the cluster takes writes again."),
  QuorumLost: info("The condition QuorumLost has become True.", "The message says what to do."),
  MemberFenced: info(
    "A member that you have fenced has stopped serving. Its pod and volume are kept.",
  ),
  MemberUnfenced: info("A member that was fenced may serve again."),
  DifferenceReported: info(
    "A backup or the archive has seen members with different data. The operator compares them at once.",
    "See the condition Stalled, which reports MembersDiffer if the difference lasts.",
  ),
  BackupCreated: info("A schedule created a backup."),
  BackupExpired: info("A schedule deleted a backup that its retention does not keep."),
  BackupReplaced: info("A schedule deleted an unfinished backup, because the next one is due."),
  DataKept: info(
    "A backup with deletionPolicy: Delete was deleted, but its file or VolumeSnapshot stays.",
    "The message says why. Delete it yourself if you do not need it.",
  ),
  BackupMissing: info(
    "A schedule found that the snapshot of a kept backup no longer exists.",
    "See the condition BackupHealthy of the cluster.",
  ),
  BackupCheckFailed: info(
    "A schedule could not check whether its backups still exist.",
    "The message says why.",
  ),
};
