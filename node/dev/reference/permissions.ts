/** docs/reference/permissions.md: what each RPC needs while authentication is on. */
import { METHODS } from "../../../src/api/gen/methods.ts";
import type { AnyMethod } from "../../../src/api/method.ts";
import { ACCESS, REQUEST_ACCESS } from "../../rpc/authorize.ts";
import { code, GENERATED, page, table } from "./markdown.ts";

const INTRODUCTION = `What a call needs while authentication is enabled. [Users and roles](../users-and-roles.md) explains roles and
permissions. The role \`root\` may call everything.`;

export function permissionsPage(): string {
  const methods = METHODS.filter(({ path }) => ACCESS.has(path));
  const services = [...new Set(methods.map(({ service }) => service))];
  return page(
    "# Permissions",
    GENERATED,
    INTRODUCTION,
    ...services.flatMap((service) => [
      `## ${service.slice(service.lastIndexOf(".") + 1)}`,
      table(
        ["RPC", "needs"],
        methods
          .filter((method) => method.service === service)
          .map((method) => [code(method.name), needs(method)]),
      ),
    ]),
    "The services `grpc.health.v1.Health` and `grpc.reflection` need nothing.",
  );
}

function needs({ path }: AnyMethod): string {
  const words = REQUEST_ACCESS.get(path);
  if (words !== undefined) return words;
  switch (ACCESS.get(path)) {
    case "root":
      return "role `root`";
    case "user":
      return "any user";
    case "public":
    case "publicUnlessBadToken":
      return "nothing";
    default:
      throw new Error(`REQUEST_ACCESS does not say what ${path} needs`);
  }
}
