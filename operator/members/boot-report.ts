/**
 * Parses the report that a member serves at `/boot`. Only the types are checked, and unknown fields and phases are accepted,
 * because a member whose report is rejected counts as down.
 */
import type { BootReport, CopyReport, MemoryReport, TlsInUse } from "../../src/api/boot.ts";
import type { Formats } from "../../src/base/releases.ts";
import { STRING, arrayOf, nullable, object, optional, rule } from "../../src/client/check.ts";
import { NUMBER, parsePodReport } from "./pod-report.ts";

const TLS_IN_USE = nullable(
  object<TlsInUse>({ certificate: STRING, authorities: arrayOf(STRING) }),
);

const BOOT_REPORT = object<BootReport>({
  phase: STRING,
  reason: STRING,
  name: STRING,
  version: STRING,
  commit: optional(STRING),
  needs: optional(object<Formats>({ store: NUMBER, protocol: NUMBER })),
  memberId: nullable(STRING),
  clusterId: nullable(STRING),
  incarnation: nullable(NUMBER),
  usedNonce: nullable(STRING),
  lastTerm: nullable(NUMBER),
  lastIndex: nullable(NUMBER),
  appliedIndex: nullable(NUMBER),
  leader: nullable(STRING),
  refusal: optional(STRING),
  isImpaired: optional(rule("true or false", (value) => typeof value === "boolean")),
  state: optional(STRING),
  copyOf: optional(STRING),
  copy: optional(object<CopyReport>({ stage: STRING, ageMs: NUMBER })),
  tls: object<BootReport["tls"]>({ client: TLS_IN_USE, peer: TLS_IN_USE }),
  memory: optional(
    object<MemoryReport>({
      keysBytes: nullable(NUMBER),
      limitBytes: nullable(NUMBER),
      keysBytesMax: nullable(NUMBER),
      heapLimitBytes: nullable(NUMBER),
    }),
  ),
});

export function parseBootReport(text: string): BootReport {
  return parsePodReport(text, BOOT_REPORT, "the member");
}
