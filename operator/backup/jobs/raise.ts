/**
 * Makes a restore Job end at a minimum revision, whichever release its `quorate-operator` is from.
 *
 * A program of an earlier release can only add to the snapshot's revision, which the operator does not know. Adding the minimum
 * itself would double the revision with each restore of a recent backup. But every release has the flag `--quorate`, the command
 * that builds the data. So such a program gets a script as that command, and the script computes the bump.
 */
import { BUMP_REVISION } from "../../../src/api/bump-revision.ts";
import type { RestoreTarget, SnapshotLocation } from "../../cluster/model/backup-port.ts";
import { type Attached, NOTHING } from "./attached.ts";

/**
 * Runs `quorate snapshot restore` with the script's arguments. If the revision is below $MIN_REVISION, deletes the result and
 * builds it again. The second `--bump-revision` overrides the first.
 */
const SCRIPT = `built=$(quorate "$@") || exit
revision=\${built##*'"revision":'}
revision=\${revision%%[!0-9]*}
if [ "$revision" -ge "$MIN_REVISION" ]; then echo "$built"; exit; fi
for word; do case $word in --data-dir=*) rm -r "\${word#*=}" || exit;; esac; done
exec quorate "$@" --bump-revision=$((MIN_REVISION - revision + ${BUMP_REVISION}))`;
/** `--quorate` is split at spaces, so the script is in a variable, and a tab separates the words of the shell's command. */
const RUN_SCRIPT = 'sh -c eval\t"$RAISE_REVISION" quorate';

interface RaiseInput extends Pick<RestoreTarget, "minRevision" | "stage"> {
  readonly origin: SnapshotLocation | null;
  readonly isOwnProgram?: boolean;
}

export function attachRaise({
  minRevision = 0,
  isOwnProgram,
  origin,
  stage,
}: RaiseInput): Attached {
  const willFollow = origin !== null && "followed" in origin;
  if (minRevision === 0 || willFollow || stage === "Replace") return NOTHING;
  if (isOwnProgram === true) return { ...NOTHING, args: [`--raise-to=${minRevision}`] };
  const env = [
    { name: "MIN_REVISION", value: String(minRevision) },
    { name: "RAISE_REVISION", value: SCRIPT },
  ];
  return { ...NOTHING, args: [`--quorate=${RUN_SCRIPT}`], env };
}
