/** Why a member can be clearly slower than its peers. The names appear in metrics and vitals, and the texts in messages. */
export const IMPAIRMENTS = {
  process: "its process is paused or lacks CPU time",
  disk: "its disk is much slower than those of its peers",
  network: "its links to its peers are slow or cut",
  leaderLink: "its link to the leader is slow or cut",
} as const;

export type Impairment = keyof typeof IMPAIRMENTS;

export function describeImpairment(impairment: Impairment): string {
  return `this member is impaired: ${IMPAIRMENTS[impairment]}`;
}

/** An impaired member's answer to etcd's Go client, which repeats a write only after this error (`isSafeRetryMutableRPC`). */
export const REDIRECTED = "there is no connection available";
