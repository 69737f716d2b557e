/**
 * Runs kubectl for `npm run deploy` and `npm run undeploy`. The context is chosen once, so that a change of the current context
 * while the image is being built does not redirect the installation.
 */
import type { KubeObject } from "../../../operator/kube/api.ts";
import { type Command, Failure, capture, requireProgram } from "../programs.ts";

/** A context in the kubeconfig. */
export interface Context {
  readonly cluster: string;
  readonly namespace?: string;
  readonly extensions?: readonly { readonly extension?: { readonly provider?: string } }[];
}

interface Kubeconfig {
  readonly contexts: readonly { readonly name: string; readonly context: Context }[] | null;
  readonly clusters:
    | readonly { readonly name: string; readonly cluster: { server: string } }[]
    | null;
  readonly "current-context"?: string;
}

/** The context and the namespace that the user has asked for. They default to kubectl's current ones. */
export interface Target {
  readonly context?: string;
  readonly namespace?: string;
}

export class Kubectl {
  /** The name of the context. */
  readonly name: string;
  readonly context: Context;
  /** The URL of the API server; empty if the kubeconfig does not have the context's cluster. */
  readonly server: string;
  /** The namespace of commands that name none. */
  readonly namespace: string;

  constructor(target: Target) {
    requireProgram("kubectl", "Install it: https://kubernetes.io/docs/tasks/tools/");
    const config = JSON.parse(
      capture(["kubectl", "config", "view", "--output=json"]),
    ) as Kubeconfig;
    this.name = target.context ?? config["current-context"] ?? "";
    const context = config.contexts?.find(({ name }) => name === this.name)?.context;
    if (context === undefined) {
      throw new Failure(
        `kubectl has no ${this.name === "" ? "current context" : `context "${this.name}"`}. Choose one of ` +
          "`kubectl config get-contexts` with --context, or create a Kubernetes cluster, for example with `kind create cluster`.",
      );
    }
    this.context = context;
    this.server =
      config.clusters?.find(({ name }) => name === context.cluster)?.cluster.server ?? "";
    this.namespace = target.namespace ?? context.namespace ?? "default";
  }

  command(args: readonly string[], namespace: string = this.namespace): Command {
    return ["kubectl", `--context=${this.name}`, `--namespace=${namespace}`, ...args];
  }

  /** The objects that `kubectl get ARGS` finds. */
  get<T extends KubeObject>(args: readonly string[], namespace?: string): T[] {
    return objectsOf(capture(this.command(["get", ...args, ...AS_JSON], namespace)));
  }

  /** Returns the stored versions of those `objects` that exist. */
  find<T extends KubeObject>(objects: readonly KubeObject[]): T[] {
    return objectsOf(this.send(["get", ...AS_JSON], objects));
  }

  /** Runs a command with `items` as its input, and returns its output. Each item must name its own namespace, if it has one. */
  send(args: readonly string[], items: readonly KubeObject[]): string {
    if (items.length === 0) return "";
    const list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
    return capture(["kubectl", `--context=${this.name}`, ...args, "--filename=-"], list);
  }
}

const AS_JSON = ["--ignore-not-found", "--output=json"];

/** Parses kubectl's output, which is empty, one object, or a list. */
function objectsOf<T extends KubeObject>(json: string): T[] {
  if (json.trim() === "") return [];
  const found = JSON.parse(json) as T & { readonly items?: T[] };
  return found.items ?? [found];
}
