/** docs/reference/permissions.md: what each RPC needs while authentication is on. */
import { accessOf, ALL_RPCS } from "../../../server/rpc/rpcs.ts";
import { code, GENERATED, page, table } from "./markdown.ts";

const INTRODUCTION = `What a call needs while authentication is enabled. [Users and roles](../tls.md#enable-authentication) explains roles and
permissions. The role \`root\` may call everything.`;

export function permissionsPage(): string {
  // Leave out the health checks and reflection, which are served to anyone. The last line of the page covers them.
  const rpcs = ALL_RPCS.filter(({ row }) => (row.always ?? row.alwaysOpen) === undefined);
  const services = Map.groupBy(rpcs, ({ spec }) => spec.service);
  return page(
    "# Permissions",
    GENERATED,
    INTRODUCTION,
    ...[...services].flatMap(([service, rows]) => [
      `## ${service.slice(service.lastIndexOf(".") + 1)}`,
      table(
        ["RPC", "needs"],
        rows.map((rpc) => [code(rpc.spec.name), accessOf(rpc).needs]),
      ),
    ]),
    "The services `grpc.health.v1.Health` and `grpc.reflection` need nothing.",
  );
}
