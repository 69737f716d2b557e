/** Declares the dependencies of the functions that carry out actions. */
import type { KubeApi, ObjectRef } from "../../kube/api.ts";
import type { Admin } from "../../members/port.ts";
import type { Actions } from "../model/action.ts";
import type { BackupPort } from "../model/backup-port.ts";
import type { ObservedState } from "../model/observed-state.ts";

export interface Actor {
  readonly kube: KubeApi;
  readonly admin: Admin;
  readonly restores: BackupPort;
  readonly observed: ObservedState;
}

export type Handler<One> = (actor: Actor, action: One) => Promise<unknown>;

export type Handlers = { readonly [Kind in keyof Actions]: Handler<Actions[Kind]> };

export function refTo({ cluster }: ObservedState, name: string): ObjectRef {
  return { namespace: cluster.metadata.namespace ?? "", name };
}
