import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { authorOf, authorOfChange } from "../../../../node/recorder/change-author.ts";
import {
  command,
  type CommandKind,
  encodeCommand,
  FollowAction,
  followChange,
  followedRevision,
  storedFollow,
} from "../../../../src/api/gen/command.ts";
import { ChangeCause } from "../../../../src/api/gen/history.ts";
import { putRequest, type RequestOp, txnRequest } from "../../../../src/api/gen/kv.ts";
import { keyValue } from "../../../../src/api/gen/mvcc.ts";
import { deletion, MachineFixture, op } from "../../../support/fixtures/state-machine.ts";

const PUT = op({ kind: "requestPut", value: putRequest({}) });
const OF_KEY = op({ kind: "requestDeleteRange", value: deletion("k") });
const OF_RANGE = op({ kind: "requestDeleteRange", value: deletion("a", "z") });

const txn = (success: RequestOp[], failure: RequestOp[] = []): CommandKind => ({
  kind: "txn",
  value: txnRequest({ success, failure }),
});

function causeOf(kind: CommandKind, { own = false, version = 0 } = {}): number | undefined {
  return authorOfChange(authorOf(command({ own, kind })), keyValue({ version }))?.cause;
}

describe("the author of a change", () => {
  it("tells why a key was deleted", () => {
    const revoke = { kind: "leaseRevoke", value: { id: 7n } } as const;
    assert.equal(causeOf({ kind: "deleteRange", value: deletion("k") }), ChangeCause.request);
    assert.equal(
      causeOf({ kind: "deleteRange", value: deletion("a", "z") }),
      ChangeCause.rangeDelete,
    );
    assert.equal(causeOf(revoke), ChangeCause.leaseRevoked);
    assert.equal(causeOf(revoke, { own: true }), ChangeCause.leaseExpired);
  });

  it("has a cause in a transaction only if all its deletions have the same", () => {
    const nested = op({ kind: "requestTxn", value: txnRequest({ failure: [OF_RANGE] }) });
    assert.equal(causeOf(txn([PUT, OF_KEY])), ChangeCause.request);
    assert.equal(causeOf(txn([PUT, nested])), ChangeCause.rangeDelete);
    assert.equal(causeOf(txn([OF_KEY], [OF_RANGE])), ChangeCause.unknown);
  });

  it("is a plain request for a put beside the deletion of a range", () => {
    assert.equal(causeOf(txn([PUT, OF_RANGE]), { version: 1 }), ChangeCause.request);
  });

  it("is on a standby the user that has made it in the followed cluster", async () => {
    const fixture = await MachineFixture.open();
    const begin = followChange({ action: FollowAction.begin, begin: storedFollow({}) });
    fixture.apply({ kind: "follow", value: begin });
    const kind = { kind: "put", value: putRequest({ key: Buffer.from("k") }) } as const;
    const data = Buffer.from(encodeCommand(command({ user: "ann", kind })));
    const followed = { kind: "followedEntry", value: { index: 1, term: 1, data } } as const;
    fixture.applyData(Buffer.from(encodeCommand(command({ own: true, kind: followed }))));
    assert.deepEqual([...fixture.users], [[2, "ann"]]);
  });

  it("is unknown for a revision that was copied from etcd", () => {
    const kind = { kind: "followedRevision", value: followedRevision({}) } as const;
    assert.equal(causeOf(kind, { own: true, version: 1 }), undefined);
  });
});
