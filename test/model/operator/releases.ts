/** What members of the real releases report about their formats. Other versions in the model have none. */
import type { Pod } from "../../../operator/cluster/model/kube-types.ts";
import type { BootReport } from "../../../src/api/boot.ts";
import { releasesOf } from "../../../src/base/releases.ts";
import { versionInTag } from "../../../src/base/version.ts";

const COMMIT = "0123abcd";

export class Releases {
  /** What the image 0.1.0 holds. */
  first: "9eda67a4" | "743dfa22" = "9eda67a4";
  /** The store format of each member; 1 if it is absent. */
  readonly stores: Map<string, number> = new Map();
  /** The peer protocol that the log needs. */
  protocol = 1;

  onStart(pod: Pod): void {
    const format = /--store-format=(\d)/.exec(JSON.stringify(pod.spec))?.[1];
    if (format !== undefined) this.stores.set(pod.metadata.name, Number(format));
  }

  /** `report` has the image's tag as its version. */
  adapt(report: BootReport): BootReport {
    const { memory = { keysBytes: 0, limitBytes: null, keysBytesMax: null }, ...rest } = report;
    const version = versionInTag(report.version);
    if (version === "0.1.0") return this.first === "743dfa22" ? { ...rest, memory } : rest;
    const needs = { store: this.stores.get(report.name) ?? 1, protocol: this.protocol };
    return {
      ...report,
      version,
      ...(releasesOf(version).length > 0 ? { needs, commit: COMMIT } : {}),
    };
  }
}
