/** What one member has told clients. It must not go back behind that, even after a crash. */
import type { ResponseHeader } from "../../../../src/api/gen/header.ts";
import { KV, Watch } from "../../../../src/api/gen/methods.ts";
import { check } from "../../../support/history/violation.ts";

/** Their headers have the member's own revision. Diagnostic calls are exempt, since they must work without a quorum. */
const PATHS: ReadonlySet<string> = new Set(
  [KV.range, KV.put, KV.deleteRange, KV.txn, Watch.watch].map(({ path }) => path),
);

interface Response {
  readonly header?: ResponseHeader | null;
  /** Only in the responses of a watch. */
  readonly created?: boolean;
}

export class MemberPast {
  /** False once the member has lost data, or has run a release without this guarantee. */
  isBinding = true;
  /** From the member's log; 0 before its first start. */
  memberId = 0n;
  #revision = 0;

  /** Called when a request is sent. The returned function checks its responses. */
  onRequest(name: string, path: string): (response: unknown) => void {
    const least = this.#revision;
    return (response) => {
      const { header, created } = response as Response;
      if (!this.isBinding || !PATHS.has(path) || header == null) return;
      // A watch that catches up reports how far it has come.
      const isCurrent = header.revision >= least || created === false;
      check(isCurrent, "a member does not go back in time", () => {
        return `${path} at ${name} has revision ${header.revision}, after ${least}`;
      });
      // The response to a forwarded call is that of a peer, which may be further than the next one. A new watch starts after
      // such responses too. `EndpointPast` checks both, for as long as the process lives.
      if (header.memberId === this.memberId && created !== true)
        this.#revision = Math.max(this.#revision, header.revision);
    };
  }
}
