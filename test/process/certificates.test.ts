/** Members whose certificates others would reject, and programs that rely on the CAs of the machine. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { Cluster, commandOf } from "../support/cluster.ts";
import { issue, type OrderedPair, Pki } from "../support/tls.ts";
import { run, until } from "../support/tools.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-certificates-"));
after(() => rmSync(folder, { recursive: true }));
const pki = new Pki(folder);

const FOR_SERVERS = { commonName: "peer", names: ["127.0.0.1"], uses: ["server"] } as const;

describe("a member of three does not start, and says what to reissue,", () => {
  const cases: readonly [string, OrderedPair, RegExp][] = [
    ["if its peer certificate is not for clients", FOR_SERVERS, /reissue it with clientAuth/],
    [
      "if its peer certificate is not for its URL",
      { commonName: "127.0.0.1", uses: ["server", "client"] },
      /reissue it with 127.0.0.1 in its subjectAltName/,
    ],
  ];
  for (const [what, order, reason] of cases) {
    it(what, async (t) => {
      pki.write("peer", issue(pki.authority, order));
      const cluster = await Cluster.prepare({ product: "quorate", members: 3, tls: pki });
      t.after(() => cluster.stop());
      const member = cluster.member(0);
      cluster.restart(member);
      await until("its end", 60_000, () => !member.running);
      const last = member.logTail().trim().split("\n").at(-1) ?? "";
      assert.match(last, /members could not connect: --peer-cert-file=/);
      assert.match(last, reason);
      assert.equal(await member.exited, 1, "another program may be about to reissue it");
    });
  }
});

describe("a single member", () => {
  it("serves despite such a certificate, to programs that find its CA on the machine", async (t) => {
    pki.write("peer", issue(pki.authority, { ...FOR_SERVERS, names: ["elsewhere"] }));
    const cluster = await Cluster.start({ product: "quorate", members: 1, tls: pki });
    t.after(() => cluster.stop());
    const flags = [`--endpoints=${cluster.member(0).clientUrl}`, ...pki.clientFlags.slice(1)];
    for (const args of [
      ["ctl", "put", "a", "1", "--command-timeout=60s"],
      ["snapshot", "save", join(folder, "snapshot.db")],
    ]) {
      const program = ["env", `SSL_CERT_FILE=${pki.path("ca.pem")}`, ...commandOf("quorate")];
      const { code, stderr } = await run([...program, ...args, ...flags]);
      assert.equal(code, 0, stderr);
    }
  });
});
