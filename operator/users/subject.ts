import { withUserDefaults } from "../api/apply-defaults.ts";
import type { DefaultedUserSpec, QuorateUser } from "../api/gen/types.ts";

/** The QuorateUser that is being reconciled, with the defaults of its spec and its names filled in. */
export interface Subject {
  readonly user: QuorateUser;
  readonly spec: DefaultedUserSpec;
  readonly userName: string;
  readonly secretName: string;
}

export function subjectOf(user: QuorateUser): Subject {
  const spec = withUserDefaults(user.spec);
  const { name } = user.metadata;
  return { user, spec, userName: spec.userName ?? name, secretName: spec.secretName ?? name };
}
