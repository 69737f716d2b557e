/** Gives a Job the endpoints and credentials of the cluster that a new cluster is about to follow. */
import type { RunningSource } from "../../cluster/model/backup-port.ts";
import { type Attached, NOTHING, attachSecret } from "./attached.ts";

const TLS_DIR = "/etc/quorate/follow/tls";
const USER_DIR = "/etc/quorate/follow/user";

export function attachFollowed({ followed, clusterId }: RunningSource): readonly Attached[] {
  const { source, endpoints, serverName, tls, user } = followed;
  const flags = [
    `--follow=${source}`,
    `--endpoints=${endpoints.join(",")}`,
    ...(serverName === null ? [] : [`--server-names=${serverName}`]),
    ...(clusterId === null ? [] : [`--cluster-id=${clusterId}`]),
  ];
  return [
    { ...NOTHING, args: flags },
    ...(tls === null
      ? []
      : [attachSecret("follow-tls", tls.secretName, TLS_DIR, `--tls-dir=${TLS_DIR}`)]),
    ...(user === null ? [] : attachUser(user)),
  ];
}

function attachUser({
  secretName,
  name,
}: NonNullable<RunningSource["followed"]["user"]>): readonly Attached[] {
  const file = `--password-file=${USER_DIR}/password`;
  return [
    { ...NOTHING, args: [`--user=${name}`] },
    attachSecret("follow-user", secretName, USER_DIR, file),
  ];
}
