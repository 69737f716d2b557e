/** What members of the real releases report about their formats. Other versions in the model have none. */
import type { BootReport } from "../../../src/api/boot.ts";
import { releaseOf } from "../../../src/base/releases.ts";
import { versionInTag } from "../../../src/base/version.ts";

const COMMIT = "0123abcd";

export class Releases {
  /** The store format of each member; 2 if it is absent. */
  readonly stores: Map<string, number> = new Map();
  /** The peer protocol that the log needs. */
  protocol = 1;

  /** `report` has the image's tag as its version. */
  adapt(report: BootReport): BootReport {
    const version = versionInTag(report.version);
    const needs = { store: this.stores.get(report.name) ?? 2, protocol: this.protocol };
    return {
      ...report,
      version,
      ...(releaseOf(version) !== null ? { needs, commit: COMMIT } : {}),
    };
  }
}
