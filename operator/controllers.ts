/** All controllers of the operator, in the order in which they start. */
import { backupControllers } from "./backup/controllers.ts";
import { BackupService } from "./backup/backup-service.ts";
import { clusterController } from "./cluster/controller.ts";
import type { ControllerDefinition } from "./runtime/context.ts";
import { userController } from "./users/controller.ts";

export const CONTROLLERS: readonly ControllerDefinition[] = [
  clusterController((kube) => new BackupService(kube)),
  ...backupControllers(),
  userController(),
];
