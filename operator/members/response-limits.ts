/**
 * Limits the gRPC responses of members, whose program a pod template can replace. A message of empty list items decodes to a
 * hundred times its size, so only the methods that need it get more than the default.
 */
import { Auth, Usage } from "../../src/api/gen/methods.ts";
import type { ClientOptions } from "../../src/client/client.ts";

const MIB = 1024 * 1024;

export const MEMBER_RESPONSE_LIMITS: Pick<
  ClientOptions,
  "responseBytesMax" | "responseBytesMaxByMethod"
> = {
  responseBytesMax: MIB / 4,
  responseBytesMaxByMethod: {
    // Room for 30,000 names of the greatest length that Kubernetes allows.
    [Auth.userList.path]: 8 * MIB,
    [Auth.roleList.path]: 8 * MIB,
    // The roles and permissions of one QuorateUser, which Kubernetes limits to 1.5 MiB by default.
    [Auth.userGet.path]: 2 * MIB,
    [Auth.roleGet.path]: 2 * MIB,
    // A member counts the writes of about a thousand pairs of a client and a prefix.
    [Usage.listWriters.path]: MIB,
  },
};
