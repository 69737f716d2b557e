import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { QuorateError } from "../../../../src/base/errors.ts";
import { CertificateAuthority } from "../../../../src/x509/authority.ts";
import { readAll, type DerElement } from "../../../../src/x509/der.ts";
import { readRevocationList } from "../../../../src/x509/revocation.ts";
import { issueRevocationList } from "../../../../src/x509/revocation-list.ts";
import { runs } from "../../../support/runs.ts";

describe("DER", () => {
  it("random bytes are decoded or rejected, and cause no other error", async () => {
    const walk = (bytes: Uint8Array, depth: number): void => {
      for (const each of readAll(bytes)) if (depth < 4) tryWalk(each, depth + 1);
    };
    const tryWalk = ({ content }: DerElement, depth: number): void => {
      try {
        walk(content, depth);
      } catch (error) {
        assert.ok(error instanceof QuorateError);
      }
    };
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) =>
        tryWalk({ tag: 0, content: bytes, whole: bytes }, 0),
      ),
    );
  });
});

describe("readRevocationList", () => {
  const day = 86_400_000;
  const from = new Date("2030-01-01");
  const authority = CertificateAuthority.create("root", {
    notBefore: from,
    notAfter: new Date(from.getTime() + day),
  });
  const good = Buffer.from(
    issueRevocationList(authority, [1n, 2n, 3n], 1n, from, new Date(from.getTime() + day)),
  );

  it("reads serial numbers and times, in lists of any length", async () => {
    const serials = fc.array(fc.bigInt({ min: 1n, max: 1n << 159n }), {
      maxLength: 20,
      size: "max",
    });
    const date = fc.date({
      min: new Date("1950-01-01"),
      max: new Date("9999-12-31"),
      noInvalidDate: true,
    });
    await fc.assert(
      fc.property(serials, date, (revoked, until) => {
        const read = readRevocationList(issueRevocationList(authority, revoked, 1n, from, until));
        assert.deepEqual(
          read.serials,
          new Set(revoked.map((each) => each.toString(16).toUpperCase())),
        );
        assert.equal(read.nextUpdate?.getTime(), Math.floor(until.getTime() / 1000) * 1000);
      }),
    );
    const many = Array.from({ length: 2_000 }, (_, at) => (1n << 120n) + BigInt(at));
    assert.equal(
      readRevocationList(issueRevocationList(authority, many, 1n, from, from)).serials.size,
      2_000,
    );
  });

  it("a list with a changed or missing byte is rejected or read as a list", async () => {
    await fc.assert(
      fc.property(fc.nat(good.length - 1), fc.nat(255), fc.boolean(), (at, byte, cut) => {
        const bad = Buffer.from(good);
        bad[at] = byte;
        try {
          readRevocationList(cut ? bad.subarray(0, at) : bad);
        } catch (error) {
          assert.ok(error instanceof QuorateError);
          assert.equal(error.code, "invalidArgument");
        }
      }),
      { numRuns: runs(500) },
    );
  });
});

describe("an alternative name", () => {
  it("is an address if it is an IP address, and otherwise a host name", async () => {
    const validity = { notBefore: new Date(), notAfter: new Date() };
    const authority = CertificateAuthority.create("root", validity);
    const issue = (name: string): X509Certificate =>
      new X509Certificate(
        authority.issue({ ...validity, commonName: null, names: [name], uses: ["server"] })
          .certificate,
      );
    const text = fc.oneof(
      fc.ipV4(),
      fc.ipV6(),
      fc.domain(),
      fc.string({ unit: fc.constantFrom("0", "1", "f", ":", "."), minLength: 1, maxLength: 20 }),
    );
    await fc.assert(
      fc.property(text, (name) => {
        if (isIP(name) === 0) assert.equal(issue(name).subjectAltName, `DNS:${name}`);
        else assert.equal(issue(name).checkIP(name), name);
      }),
      { numRuns: runs(200) },
    );
    assert.equal(issue("[fe80::1:ff]").checkIP("fe80::1:ff"), "fe80::1:ff");
    assert.equal(issue("fe80::1%eth0").subjectAltName, "DNS:fe80::1%eth0");
  });
});
