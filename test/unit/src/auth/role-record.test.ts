import assert from "node:assert/strict";
import { it } from "node:test";
import { RoleRecord } from "../../../../src/auth/role-record.ts";
import { AUTH_CODECS } from "../../../../src/state-machine/auth-commands.ts";

it("the record of a role keeps no slab of Node's pool of buffers", () => {
  const role = { name: Buffer.from("reader"), keyPermission: [] };
  const { bytes } = new RoleRecord(AUTH_CODECS.role, role);
  assert.equal(bytes.buffer.byteLength, bytes.length);
});
