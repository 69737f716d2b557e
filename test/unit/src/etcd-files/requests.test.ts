/** Entries that the real etcd 3.7 does not write. test/conformance/etcd-crash.test.ts compares all others with it. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { encodeFields } from "../../../../src/etcd-files/fields.ts";
import { translate } from "../../../../src/etcd-files/requests.ts";
import { EntryType } from "../../../../src/etcd-files/wal.ts";
import { MachineFixture, text } from "../../../support/fixtures/state-machine.ts";

const { machine } = await MachineFixture.open();
for (const name of ["root", "ann"]) machine.auth.addUser(name, text(""), true);
machine.auth.grantRole("root", "root");
machine.auth.enable();

function translated(request: Parameters<typeof encodeFields>[0], clusterVersion = "3.5.0"): number {
  const entry = { type: EntryType.normal, index: 2, term: 2, data: encodeFields(request) };
  return translate(entry, { machine, clusterVersion, electionMs: 1000 }).length;
}

it("requests of the v2 API are passed over", () => {
  assert.equal(translated({ 1: 7, 2: text("PUT"), 3: text("/0/version") }), 0);
  assert.equal(translated({ 1: 7, 2: text("QGET"), 3: text("/1/key") }), 0);
  assert.equal(translated({ 1: 7, 2: text("PUT"), 3: text("/1/key") }), 0);
});

it("an unknown request and a password in plain text are not applied", () => {
  assert.throws(() => translated({ 12: text("") }), /kind of request \(12\) is unknown/);
  const user = encodeFields({ 1: text("bob"), 2: text("secret") });
  assert.throws(() => translated({ 1100: user }), /not hashed/);
});

it("a transaction that only older releases permit is not passed off as denied", () => {
  const header = encodeFields({ 2: text("ann"), 3: machine.auth.revision });
  const put = encodeFields({ 2: encodeFields({ 2: encodeFields({ 1: text("key") }) }) });
  const nested = encodeFields({ 2: encodeFields({ 4: put }) });
  assert.throws(() => translated({ 100: header, 6: nested }), /only some releases of etcd permit/);
  assert.notEqual(translated({ 100: header, 6: nested }, "3.7.0"), 0);
  assert.notEqual(translated({ 100: header, 6: put }), 0);
});
