// @needs etcd
/** `quorate ctl export`, `diff`, `apply`, and `history --prefix` against etcd and Quorate alike. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { toKey } from "../../src/base/bytes.ts";
import { Client } from "../../src/client/client.ts";
import type { PrefixHistoryReport } from "../../src/reports/history-report.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import type { CommandOutcome } from "../support/command-io.ts";
import {
  awkwardBytes,
  ConfigCommands,
  documentOf,
  numberedKeys,
} from "../support/configuration.ts";
import { PATIENT } from "../support/patient.ts";
import { run as runProgram, until } from "../support/tools.ts";
import { contentOf } from "../support/undo.ts";

const TXN_OPS_MAX = 20;
const REQUEST_BYTES_MAX = 100_000;

/** What a relay does with the first request that has `mark`. `before` runs before the member gets it. */
interface Interference {
  readonly mark: string;
  readonly before?: () => Promise<unknown>;
  /** If given, the response is lost. The connection is cut once this has resolved. */
  readonly instead?: () => Promise<unknown>;
  /** Whether the member is unreachable after that. */
  readonly staysDown?: boolean;
}

for (const product of ["quorate", "etcd"] as const)
  describe(`configuration in ${product}`, () => {
    let cluster: Cluster;
    let client: Client;
    let ctl: ConfigCommands;

    before(async () => {
      const limits = [`--max-request-bytes=${REQUEST_BYTES_MAX}`, `--max-txn-ops=${TXN_OPS_MAX}`];
      cluster = await Cluster.start({ product, members: 1, flags: [...limits, "--bcrypt-cost=4"] });
      client = new Client({ endpoints: [cluster.endpoints], timeoutMs: 60_000 });
      ctl = new ConfigCommands(cluster.endpoints);
    });
    after(async () => {
      client.close();
      await cluster.stop();
    });

    const revision = async (): Promise<number> => (await client.kv.range("any")).revision;
    const pathOf = (name: string): string => join(cluster.folder, name);
    const fill = (prefix: string, keys: Record<string, string>): Promise<CommandOutcome> =>
      ctl.expect(0, `apply ${prefix} - --yes --batches`, documentOf(prefix, keys));

    /** Expects the command to fail, and to leave the store as it is. */
    async function refuses(code: number, cause: RegExp, line: string, options = {}): Promise<void> {
      const earlier = await revision();
      assert.match((await ctl.expect(code, line, options)).stderr, cause);
      assert.equal(await revision(), earlier);
    }

    async function relayed(how: Interference, line: string, options = {}): Promise<CommandOutcome> {
      const { hostname, port } = new URL(cluster.member(0).clientUrl);
      let hasInterfered = false;
      const relay = createServer({ noDelay: true }, (socket) => {
        const member = connect({ host: hostname, port: Number(port), noDelay: true });
        for (const each of [socket, member]) each.on("error", () => {});
        member.pipe(socket).on("close", () => member.destroy());
        const forward = async (bytes: Buffer): Promise<void> => {
          if (hasInterfered || !bytes.includes(how.mark)) return void member.write(bytes);
          hasInterfered = true;
          await how.before?.();
          if (how.instead !== undefined) member.unpipe(socket).resume();
          member.write(bytes);
          if (how.instead === undefined) return;
          await how.instead();
          if (how.staysDown) relay.close();
          socket.destroy();
        };
        let forwarded = Promise.resolve();
        socket.on("data", (bytes: Buffer) => (forwarded = forwarded.then(() => forward(bytes))));
      });
      await once(relay.listen(0, "127.0.0.1"), "listening");
      const endpoint = `127.0.0.1:${(relay.address() as AddressInfo).port}`;
      const commands = new ConfigCommands(endpoint, how.staysDown ? "3s" : "60s");
      return await commands.run(line, options).finally(() => relay.close());
    }

    for (const form of ["yaml", "json", "folder"])
      it(`export and apply give the same bytes as ${form}, and a second apply writes nothing`, async () => {
        const path = fc
          .stringMatching(/^([a-c]\/){0,2}[d-z#é -]{1,6}$/)
          .map((name) => Buffer.from(name));
        const entry = fc.tuple(form === "folder" ? path : awkwardBytes, awkwardBytes);
        const entries = fc.uniqueArray(entry, { selector: ([name]) => toKey(name), minLength: 1 });
        let run = 0;
        const roundTrip = async (rows: [Buffer, Buffer][]): Promise<void> => {
          const [from, to] = [`/${form}/${++run}/a/`, `/${form}/${run}/b/`];
          await Promise.all(
            rows.map(([name, value]) =>
              client.kv.put(Buffer.concat([Buffer.from(from), name]), value),
            ),
          );
          const target = pathOf(form === "folder" ? `trip${run}` : `trip${run}.${form}`);
          await ctl.expect(0, `export ${from} ${target}`);
          const apply = `apply ${to} ${target} --from-prefix=${from} --prune --yes`;
          await ctl.expect(0, apply);
          const moved = (await contentOf(client, from)).map((row) => row.replace(from, to));
          assert.deepEqual(await contentOf(client, to), moved);
          await refuses(0, /Nothing to write/, apply);
          await ctl.expect(0, `diff ${from} ${target}`);
        };
        await fc.assert(fc.property(entries, roundTrip), { numRuns: 10 });
      });

    it("exports a past revision privately, and replaces a target only if told to", async () => {
      await fill("/e/", { "sub/a": "old" });
      const past = await revision();
      await client.kv.put("/e/sub/a", "new");
      const [file, folder] = [pathOf("e.yaml"), pathOf("e")];
      for (const target of [file, folder]) {
        await ctl.expect(0, `export /e/ ${target} --revision=${past}`);
        await refuses(128, /exists/, `export /e/ ${target}`);
      }
      const modes = [file, folder, `${folder}/sub`, `${folder}/sub/a`].map(
        (path) => statSync(path).mode & 0o777,
      );
      assert.deepEqual(modes, [0o600, 0o700, 0o700, 0o600]);
      assert.equal(readFileSync(`${folder}/sub/a`, "utf8"), "old");
      await refuses(128, /exists/, `export /e/ ${folder} --overwrite`);
      await ctl.expect(0, `export /e/ ${file} --overwrite`);
      assert.equal(readFileSync(file, "utf8"), "keys:\n  /e/sub/a: new\nprefix: /e/\n");
    });

    it("takes the form of an export from the target's name, whatever -w says", async () => {
      await fill("/w/", { a: "1" });
      for (const name of ["w/", "w.yaml"])
        await ctl.expect(0, `export /w/ ${pathOf(name)} -w json`);
      assert.equal(readFileSync(pathOf("w/a"), "utf8"), "1");
      assert.match(readFileSync(pathOf("w.yaml"), "utf8"), /^keys:/);
    });

    it("keeps the old document if a compaction overtakes an export", async () => {
      await fill("/long/", numberedKeys(300, "v"));
      mkdirSync(pathOf("long"));
      const file = pathOf("long/keys.json");
      writeFileSync(file, "earlier");
      const compact = async (): Promise<void> =>
        client.kv.compact((await client.kv.put("other", "")).revision, { physical: true });
      const how = { mark: "/long/k0249", before: compact };
      const { code, stderr } = await relayed(how, `export /long/ ${file} --overwrite`);
      assert.deepEqual([code, /was compacted while/.test(stderr)], [1, true], stderr);
      assert.deepEqual(
        [readdirSync(pathOf("long")), readFileSync(file, "utf8")],
        [["keys.json"], "earlier"],
      );
    });

    it("leaves out keys with leases, and says how many", async () => {
      const { id } = await client.leases.grant(600);
      for (const name of ["leader", "named"])
        await client.kv.put(`/l/${name}`, "live", { lease: id });
      const files = documentOf("/l/", { a: "1", named: "file" });
      const applied = await ctl.expect(0, "apply /l/ - --prune --yes", files);
      assert.match(applied.stdout, /Leave out 2 keys with a lease/);
      assert.deepEqual(await contentOf(client, "/l/"), [
        "/l/a=1",
        `/l/leader=live@${id}`,
        `/l/named=live@${id}`,
      ]);
      assert.match(
        (await ctl.expect(0, "diff /l/ -", files)).stderr,
        /Left out 2 keys with a lease/,
      );
      const exported = await ctl.expect(0, "export /l/ -w json");
      assert.deepEqual(JSON.parse(exported.stdout), { keys: { "/l/a": "1" }, prefix: "/l/" });
      assert.match(exported.stderr, /Left out 2 keys with a lease/);
    });

    it("compares with files, a revision, a snapshot, and another prefix", async () => {
      const old = { changed: "a\nb", removed: "x", same: "s" };
      await fill("/d/", old);
      await fill("/d2/", old);
      const [past, snapshot] = [await revision(), pathOf("d.db")];
      await ctl.expect(0, `snapshot save ${snapshot}`);
      const files = documentOf("/d/", { "added\u001B": "\u001B[2J", changed: "a\nc", same: "s" });
      const expected =
        "+ /d/added\\x1b\n    +\\x1b[2J\n~ /d/changed\n     a\n    -b\n    +c\n- /d/removed\n    -x\n";
      const bodyOf = ({ stdout }: CommandOutcome): string =>
        stdout.replace(/^--- .*\n\+\+\+ .*\n/, "");
      assert.equal(bodyOf(await ctl.expect(1, "diff /d/ -", files)), expected);
      await ctl.expect(0, "apply /d/ - --prune --yes", files);
      assert.equal((await ctl.expect(0, "diff /d/ -", files)).stdout, "");
      for (const flag of [`--revision=${past}`, `--snapshot=${snapshot}`])
        assert.equal(bodyOf(await ctl.expect(1, `diff /d/ ${flag}`)), expected);
      const { stdout } = await ctl.expect(1, "diff /d2/ --from-prefix=/d/ --keys-only");
      assert.equal(stdout, "+ /d2/added\\x1b\n~ /d2/changed\n- /d2/removed\n");
    });

    it("compares with another cluster", async (context) => {
      const other = await Cluster.start({
        product: product === "etcd" ? "quorate" : "etcd",
        members: 1,
      });
      context.after(() => other.stop());
      await fill("/c/", { a: "1" });
      const line = `diff /c/ --other-endpoints=${other.endpoints} --keys-only`;
      assert.equal((await ctl.expect(1, line)).stdout, "- /c/a\n");
      const { stdout: stdin } = await ctl.expect(0, "export /c/");
      await new ConfigCommands(other.endpoints).expect(0, "apply /c/ - --yes", { stdin });
      await ctl.expect(0, line);
    });

    it("lets diff exit with 1 for no error", async () => {
      for (const line of [
        "diff /d/ --bogus",
        "--bogus diff /d/ -",
        "diff /d/ --revision=x",
        "diff /d/ --revision=999999",
        "diff /d/ --revision=1",
        "diff /d/",
        `diff /d/ ${pathOf("missing.yaml")}`,
        `diff /d/ --snapshot=${pathOf("missing.db")}`,
      ])
        assert.ok((await ctl.run(line)).code > 1, line);
      const unreachable = new ConfigCommands(`unix://${pathOf("no.sock")}`, "100ms");
      await unreachable.expect(2, "diff /d/ --revision=1");
    });

    it("lets diff exit with 2 if it cannot print, and leaves no unpacked snapshot", async () => {
      const [snapshot, TMPDIR] = [pathOf("full.db"), pathOf("tmp")];
      await fill("/full/", { a: "1", b: "1" });
      await ctl.expect(0, `snapshot save ${snapshot}`);
      writeFileSync(`${snapshot}.gz`, gzipSync(readFileSync(snapshot)));
      await client.kv.put("/full/a", "2");
      mkdirSync(TMPDIR);
      const line = `ctl diff /full/ --snapshot=${snapshot}.gz --endpoints=${cluster.endpoints}`;
      const { code, stderr } = await runProgram(
        ["sh", "-c", '"$@" >/dev/full', "sh", ...commandOf("quorate"), ...line.split(" ")],
        { env: { TMPDIR, NODE_DISABLE_COMPILE_CACHE: "1" }, timeoutMs: 120_000 },
      );
      assert.deepEqual([code, readdirSync(TMPDIR), stderr], [2, [], ""]);
    });

    it("lets diff exit with 2 after an uncaught error, because 1 means a difference", async () => {
      const fault = pathOf("fault.mjs");
      writeFileSync(
        fault,
        'process.stderr.write = () => { delete process.stderr.write; void Promise.reject(new Error("injected")); };',
      );
      const line = `ctl diff /none/ --from-prefix=/neither/ --endpoints=${cluster.endpoints}`;
      const { code, stderr } = await runProgram([...commandOf("quorate"), ...line.split(" ")], {
        env: { NODE_OPTIONS: `--import=${fault}` },
        timeoutMs: 120_000,
      });
      assert.deepEqual([code, /Error: injected/.test(stderr)], [2, true], stderr);
    });

    it("shows a Secret in no plan, and in a diff or a history only if told to", async () => {
      const secret = (token: string): string =>
        JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: {}, stringData: { token } });
      await fill("/s/", { a: secret("hush1"), b: secret("hush2") });
      const files = documentOf("/s/", { a: secret("hush3"), c: secret("hush4") });
      for (const line of ["diff /s/ -", "history /s/ --prefix", "apply /s/ - --dry-run --prune"])
        for (const format of ["simple", "json"]) {
          const { stdout } = await ctl.run(`${line} -w ${format}`, files);
          assert.deepEqual([stdout.includes("/s/b"), stdout.includes("hush")], [true, false], line);
        }
      assert.match(
        (await ctl.expect(1, "diff /s/ - --show-secrets", files)).stdout,
        /-.*hush1\n.*\+.*hush3/,
      );
    });

    it("applies only what differs, at one revision, and deletes only with --prune", async () => {
      await fill("/a/", { changed: "1", extra: "1", same: "1" });
      const files = documentOf("/a/", { changed: "2", new: "2", same: "1" });
      await refuses(0, /Dry run/, "apply /a/ - --dry-run --yes", files);
      await refuses(128, /--yes/, "apply /a/ -", files);
      const earlier = await revision();
      const { stdout } = await ctl.expect(0, "apply /a/ - --yes", files);
      const { header } = await client.maintenance.status();
      assert.match(stdout, new RegExp(`^Cluster ${header?.clusterId.toString(16)} at `));
      assert.match(
        stdout,
        /Create 1 key:\n +\/a\/new\n +Change 1 key:\n +\/a\/changed\n +Keep 1 key .*\n +\/a\/extra\n/,
      );
      const { rows } = await client.kv.getAll({ prefix: "/a/" });
      assert.deepEqual(
        rows.map(({ modRevision }) => modRevision - earlier),
        [1, 0, 1, 0],
      );
      await ctl.expect(0, "apply /a/ - --yes --prune", files);
      assert.deepEqual(await contentOf(client, "/a/"), ["/a/changed=2", "/a/new=2", "/a/same=1"]);
    });

    it("refuses what is likely a mistake", async () => {
      await fill("/r/", { a: "1" });
      mkdirSync(pathOf("empty/.git"), { recursive: true });
      const prune = "--prune --yes";
      await refuses(128, /is empty/, `apply /r/ - ${prune}`, { stdin: "\n" });
      await refuses(128, /has no keys/, `apply /r/ - ${prune}`, documentOf("/r/", {}));
      await refuses(128, /has no keys/, `apply /r/ ${pathOf("empty")} ${prune}`);
      await refuses(128, /cannot be read/, `apply /r/ ${pathOf("missing")} ${prune}`);
      await refuses(128, /may be cut/, `apply /r/ - ${prune}`, { stdin: "keys:\n  /r/b: x\n" });
      await refuses(128, /ends in \//, `apply /r - ${prune}`, documentOf("/r", { b: "" }));
      await refuses(
        128,
        /--from-prefix=\/r\/b\//,
        `apply /r/ - ${prune}`,
        documentOf("/r/b/", { c: "" }),
      );
      await refuses(128, /--allow-empty-prefix/, "apply  - --yes", documentOf("", { r: "" }));
      await ctl.expect(0, "apply  - --yes --allow-empty-prefix", documentOf("", { r: "" }));
      const pod = documentOf("/registry/", { "pods/a/b": "" });
      await refuses(128, /--allow-kubernetes/, "apply /registry/ - --yes", pod);
      await ctl.expect(0, "apply /registry/ - --yes --allow-kubernetes", pod);
      await refuses(128, /--allow-kubernetes/, `apply / - ${prune}`, documentOf("/", { a: "" }));
      await client.kv.put("/r/pods/a", "k8s\0\n");
      await refuses(
        128,
        /--allow-kubernetes/,
        `apply /r/ - ${prune}`,
        documentOf("/r/", { a: "1" }),
      );
    });

    it("moves no keys between prefixes of which one has lost its last slash", async () => {
      for (const [prefix, from] of [
        ["/slash", "/slash/"],
        ["/prod/", "/staging"],
      ] as const) {
        const files = documentOf(from, { "/a": "1" });
        for (const flag of ["", ` --from-prefix=${from}`])
          await refuses(
            128,
            /only one of them ends in \//,
            `apply ${prefix} - --yes${flag}`,
            files,
          );
      }
      await ctl.expect(0, "apply /colon/ - --yes --from-prefix=c:", documentOf("c:", { a: "1" }));
      assert.deepEqual(await contentOf(client, "/colon/"), ["/colon/a=1"]);
    });

    it("writes nothing beyond the member's limits without --batches, nor if one key is too large", async () => {
      const half = "x".repeat(REQUEST_BYTES_MAX / 2);
      for (const keys of [numberedKeys(TXN_OPS_MAX + 1, "v"), numberedKeys(3, half)]) {
        await refuses(1, /add --batches/, "apply /m/ - --yes", documentOf("/m/", keys));
        await fill("/m/", keys);
      }
      const tooLarge = documentOf("/m/", { a: "", z: half.repeat(2) });
      for (const flags of ["--yes", "--yes --batches"])
        await refuses(1, /"\/m\/z".* exceeds/, `apply /m/ - ${flags}`, tooLarge);
    });

    it("writes nothing if a key is created, changed, or leased after the plan", async () => {
      const { id } = await client.leases.grant(600);
      for (const [name, lease] of [
        ["new", 0n],
        ["changed", 0n],
        ["pruned", id],
      ] as const) {
        const prefix = `/g/${name}/`;
        await fill(prefix, { changed: "old", pruned: "old" });
        const how = { mark: "MARK", before: () => client.kv.put(prefix + name, "old", { lease }) };
        const earlier = await revision();
        const files = documentOf(prefix, { changed: "MARK", new: "MARK" });
        const { code, stdout } = await relayed(how, `apply ${prefix} - --yes --prune`, files);
        assert.match(
          stdout,
          new RegExp(`changed 1 key .*\n +${prefix}${name}\nNothing was written`),
        );
        assert.deepEqual([code, await revision()], [1, earlier + 1]);
      }
    });

    it("stops batches at the first conflict, before any deletion, and can take back that part", async () => {
      await fill("/b/", { a: "old" });
      const files = documentOf("/b/", { ...numberedKeys(200, "v"), k0128: "MARK" });
      const how = { mark: "MARK", before: () => client.kv.put("/b/k0128", "theirs") };
      const outcome = await relayed(how, "apply /b/ - --yes --prune --batches", files);
      assert.match(outcome.stdout, /Applied 128 of 201 keys/);
      assert.deepEqual([outcome.code, await client.kv.count({ prefix: "/b/" })], [1, 130]);
      assert.equal((await ctl.takeBack(outcome)).code, 0);
      assert.deepEqual(await contentOf(client, "/b/"), ["/b/a=old", "/b/k0128=theirs"]);
    });

    it("takes back only its own writes, and only those that nobody has changed since", async () => {
      await fill("/u/", { changed: "0", gone: "0", kept: "0", pruned: "0", twice: "0" });
      const files = documentOf("/u/", {
        changed: "1",
        created: "1",
        kept: "0",
        theirs: "1",
        twice: "1",
      });
      const applied = await ctl.expect(0, "apply /u/ - --yes --prune", files);
      for (const name of ["gone", "kept", "later", "theirs", "twice"])
        await client.kv.put(`/u/${name}`, "2");
      await client.kv.delete("/u/gone");
      const expected = ["changed=0", "kept=2", "later=2", "pruned=0", "theirs=2", "twice=2"];
      for (const attempt of ["first", "second"]) {
        assert.equal((await ctl.takeBack(applied)).code, 6, attempt);
        assert.deepEqual(
          await contentOf(client, "/u/"),
          expected.map((row) => `/u/${row}`),
        );
      }
      await client.kv.compact(await revision(), { physical: true });
      assert.match((await ctl.takeBack(applied)).stderr, /was compacted/);
    });

    it("takes back no write that another client made between its batches", async () => {
      let isApplying = true;
      const others = (async (): Promise<number> => {
        let count = 0;
        for (let at = 0; isApplying; at++)
          await client.kv.put(at % 4 === 3 ? `/i/own${count++}` : "other", "");
        return count;
      })();
      const applied = await fill("/i/", numberedKeys(400, "v")).finally(() => (isApplying = false));
      const count = await others;
      assert.equal((await ctl.takeBack(applied)).code, 0);
      const left = await contentOf(client, "/i/");
      assert.deepEqual(
        [left.length, left.filter((row) => row.includes("own")).length],
        [count, count],
      );
    });

    it("finds its transaction after a lost response, or says that it cannot", async () => {
      const exists = (key: string): Promise<unknown> =>
        until("the write is applied", 60_000, async () => (await client.kv.get(key)) !== null);
      const changeAgain = (): Promise<unknown> =>
        exists("/t/a").then(() => client.kv.put("/t/a", "later"));
      const files = documentOf("/t/", { a: "MARK", b: "1" });
      const outcome = await relayed(
        { mark: "MARK", instead: changeAgain },
        "apply /t/ - --yes",
        files,
      );
      const row = await client.kv.get("/t/b");
      assert.match(outcome.stdout, new RegExp(`Applied 2 keys at revision ${row?.modRevision}\\.`));
      assert.deepEqual([outcome.code, row?.version], [0, 1]);

      const how = { mark: "MARK", instead: () => exists("/t/c"), staysDown: true };
      const { code, stdout } = await relayed(
        how,
        "apply /t/ - --yes",
        documentOf("/t/", { c: "MARK" }),
      );
      assert.deepEqual(
        [code, /unknown whether/.test(stdout), /Nothing was/.test(stdout)],
        [1, true, false],
      );
    });

    it("lists the changes under a prefix by revision, page by page", async () => {
      await fill("/h/", { a: "1", b: "1" });
      await client.kv.put("other", "");
      await client.kv.put("/h/a", "2");
      await client.kv.delete({ prefix: "/h/" });
      const { stdout, stderr } = await ctl.expect(
        0,
        "history /h/ --prefix --since=1h --limit=2 --show-keys=1",
      );
      assert.match(
        stdout,
        /revision \d+.*\n {2}deleted \/h\/a\n {2}and 1 more .*\n.*revision.*\n {2}changed \/h\/a\n +-1\n +\+2\n$/,
      );
      assert.match(stdout, product === "etcd" ? /user unknown/ : /by anonymous, with a range/);
      const next = /--before-revision=\d+/.exec(stderr)?.[0];
      const page = await ctl.expect(0, `history /h/ --prefix ${next} -w json`);
      const { revisions, nextBeforeRevision } = JSON.parse(page.stdout) as PrefixHistoryReport;
      assert.deepEqual([revisions.map(({ count }) => count), nextBeforeRevision], [[2], null]);
      assert.match((await ctl.expect(0, "history /h/ --since=1h")).stderr, /add --prefix/);
      const future = `--since=${new Date(Date.now() + 3_600_000).toISOString()}`;
      if (product === "etcd") assert.match(stderr, /--since has no effect/);
      else
        for (const line of [`history /h/ --prefix ${future}`, `history /h/a ${future}`])
          await until("the times are noted", 60_000, async () =>
            (await ctl.run(line)).stdout.startsWith("no "),
          );
    });

    it("lets a reader export, and checks the permissions of all batches first", async () => {
      await fill("/p/", { a: "1" });
      for (const name of ["root", "team"]) {
        await client.auth.addUser(name, "pw", PATIENT);
        await client.auth.addRole(name);
        await client.auth.grantRole(name, name);
      }
      await client.auth.grantPermission("team", "read", { prefix: "/p/" });
      await client.auth.grantPermission("team", "readwrite", { prefix: "/p/k" });
      await client.auth.enable();
      const apply = "apply /p/ - --yes --batches --user=team:pw";
      const keys = numberedKeys(200, "v");
      assert.match(
        (await ctl.expect(1, apply, documentOf("/p/", { ...keys, z: "" }))).stderr,
        /permission denied/,
      );
      assert.equal(
        (await ctl.expect(0, "export /p/ --user=team:pw")).stdout,
        'keys:\n  /p/a: "1"\nprefix: /p/\n',
      );
      assert.match(
        (await ctl.expect(0, apply, documentOf("/p/", keys))).stdout,
        /--user=team undo/,
      );
    });
  });
