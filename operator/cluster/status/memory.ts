/**
 * Computes the condition MemoryPressure, which only warns, and blocks no operation. A member holds its keys in memory, and
 * reports how much memory they take (`keysBytes`) and how much is available for them (`keysBytesMax`).
 */
import type { ClusterCondition } from "../../api/conditions.ts";
import { roundedQuantity } from "../../api/quantity.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { REMEDIES } from "../model/remedies.ts";
import { ranOutOfMemory } from "../plan/pod-diagnosis.ts";
import { outOfMemoryMessage } from "./problems.ts";

/** The warning begins when the keys take this share of the memory that is available for them. */
const WARNING_SHARE = 0.8;

export function buildMemoryPressure(view: ClusterView | null): ClusterCondition<"MemoryPressure"> {
  const type = "MemoryPressure";
  const killedMessage = outOfMemoryMessage(
    view?.slots.filter((slot) => ranOutOfMemory(view, slot)) ?? [],
  );
  if (killedMessage !== null)
    return { type, status: "True", reason: "OutOfMemory", message: killedMessage };
  const keysWarning = view === null ? null : keysMessage(view);
  if (keysWarning !== null)
    return { type, status: "True", reason: "KeysNearLimit", message: keysWarning };
  return {
    type,
    status: "False",
    reason: "None",
    message: "no member is known to be low on memory",
  };
}

/**
 * Returns the warning about members whose keys nearly fill their memory, or null. It leaves out the size of the keys, which
 * changes with every write.
 */
function keysMessage({ slots }: ClusterView): string | null {
  const nearlyFull = slots.filter(({ boot }) => {
    const { keysBytes = 0, keysBytesMax = null } = boot?.memory ?? {};
    return keysBytesMax !== null && keysBytes >= WARNING_SHARE * keysBytesMax;
  });
  // The message quotes the limits of the first such member. Without one, `limitBytes` is null, and so is the result.
  const { limitBytes = null, keysBytesMax, heapLimitBytes } = nearlyFull[0]?.boot?.memory ?? {};
  const names = nearlyFull.map(({ name }) => name).join(", ");
  // A member reports the limit of its heap only if the keys would reach that limit before the container's limit.
  if (heapLimitBytes !== undefined)
    return (
      `the keys of ${names} take ${WARNING_SHARE * 100}% or more of what the JavaScript heap of ${roundedQuantity(heapLimitBytes, 4)} can hold: ` +
      `${REMEDIES.raiseHeap()}, or ${REMEDIES.shrinkKeys()}`
    );
  if (limitBytes === null) return null;
  const limit = `the limit of ${roundedQuantity(limitBytes, 4)}`;
  if (keysBytesMax === 0)
    return `${limit} is too small for ${names} under load, even without keys: ${REMEDIES.raiseMemory()}`;
  return (
    `the keys of ${names} take ${WARNING_SHARE * 100}% or more of the memory that ${limit} leaves for keys: ` +
    `${REMEDIES.raiseMemory()}, or ${REMEDIES.shrinkKeys()}`
  );
}
