import assert from "node:assert/strict";
import { it } from "node:test";
import { certificatesIn } from "../../../../../operator/cluster/model/pem.ts";
import { newAuthority } from "../../../../support/tls.ts";

it("a Secret's bundle keeps a certificate that was appended in another encoding", () => {
  const pems = ["first", "second"].map((name) => newAuthority(name).certificate);
  const encoders = [
    (text) => Buffer.from(text),
    (text) => Buffer.from(`# café\r${text.replaceAll("\n", "\r")}`, "latin1"),
    (text) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"),
    (text) => Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
  ];
  for (const first of encoders)
    for (const second of encoders) {
      const data = {
        "ca.crt": Buffer.concat([first(pems[0]), second(pems[1])]).toString("base64"),
      };
      assert.deepEqual(certificatesIn({ data }, "ca.crt"), pems);
    }
});
