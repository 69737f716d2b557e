/**
 * Finds the mistakes that release 0.2.0 made when it adopted (converted in place) the data of an older etcd, and says how to
 * correct them. That release could turn the only member into a learner. It also kept permissions with an empty key, which allow
 * nothing in etcd.
 */
import { ROOT } from "../../src/auth/names.ts";
import type { StateMachine } from "../../src/state-machine/state-machine.ts";

export function adoptionWarnings({ auth, members }: StateMachine): string[] {
  const all = members.list();
  const warnings =
    all.length === 1 && all.every(({ isLearner }) => isLearner)
      ? [
          'the only member is a learner, and cannot serve: stop it, run "quorate revert", and start it again',
        ]
      : [];
  for (const role of auth.roles.names().filter((name) => name !== ROOT))
    for (const { key, rangeEnd } of auth.roles.get(role)?.keyPermission ?? []) {
      // Only a range that starts at the empty key gives access to keys.
      if (key.length > 0 || rangeEnd.length === 0) continue;
      const end = Buffer.from(rangeEnd).toString();
      // These are the arguments of the command. In etcd's API, a range that ends with a zero byte has no upper bound.
      const words = [role, "", end === "\0" ? "--from-key" : end].map((word) =>
        JSON.stringify(word),
      );
      warnings.push(
        `a permission with an empty key allowed nothing in etcd, but opens keys here: run quorate ctl role revoke-permission ${words.join(" ")}`,
      );
    }
  return warnings;
}
