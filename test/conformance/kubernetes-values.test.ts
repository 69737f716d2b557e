// @long 1
// @needs control-plane
/** The values that kube-apiserver stores are decoded to what it serves, and `kubectl apply` takes them back. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import * as fc from "fast-check";
import { parse } from "yaml";
import {
  TABLE_FILE,
  moduleFolder,
  tableText,
} from "../../node/tooling/generate/kubernetes-types.ts";
import { Client } from "../../src/client/client.ts";
import { MESSAGES } from "../../src/reports/gen/kubernetes-types.ts";
import { type Encoding, decodeObject } from "../../src/reports/kubernetes/object.ts";
import { type Fields, fieldsAt } from "../../src/reports/kubernetes/tree.ts";
import { applicableForm, showValue } from "../../src/reports/value.ts";
import { Cluster } from "../support/cluster.ts";
import { run, tool, until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { ControlPlane } from "../support/control-plane.ts";
import { IS_LONG } from "../support/parts.ts";

const OBJECTS = readFileSync(new URL("support/objects.yaml", import.meta.url), "utf8");

/** As plain JSON, without null: a manifest means the same with and without it. */
function comparable(object: unknown): Fields {
  const text = JSON.stringify(object, (_name, value: unknown) => value ?? undefined);
  return JSON.parse(text) as Fields;
}

describe("the table of Kubernetes' types", () => {
  it("is what its generator writes", () => {
    assert.equal(readFileSync(TABLE_FILE, "utf8"), tableText());
  });

  it("decodes Kubernetes' own samples, in which every field of every kind is set", async (context) => {
    const folder = join(moduleFolder("k8s.io/api"), "testdata/HEAD");
    let count = 0;
    for (const file of globSync("*.pb", { cwd: folder })) {
      const json = readFileSync(join(folder, file.replace(/pb$/, "json")), "utf8");
      const expected = JSON.parse(json) as Fields;
      // Options and lists are never stored.
      if (fieldsAt(expected, "metadata")["name"] === undefined) continue;
      const decoded = await decodeObject("kubernetes-protobuf", readFileSync(join(folder, file)));
      assert.deepEqual(decoded?.gaps, [], file);
      assert.deepEqual(comparable(decoded.object), comparable(expected), file);
      count++;
    }
    context.diagnostic(`${count} kinds and versions, ${Object.keys(MESSAGES).length} messages`);
    assert.ok(count > 100);
  });
});

const SETUPS: readonly (readonly [custom: Encoding, flags: readonly string[]])[] = [
  ["kubernetes-json", []],
  ["kubernetes-cbor", ["--feature-gates=CBORServingAndStorage=true"]],
];

for (const [custom, flags] of IS_LONG ? SETUPS : SETUPS.slice(-1)) {
  describe(`behind a kube-apiserver that stores custom resources as ${custom}`, () => {
    const folder = mkdtempSync(join(tmpdir(), "kubernetes-values-"));
    let cluster: Cluster;
    let plane: ControlPlane;
    let client: Client;

    async function kubectl(line: string, stdin = ""): Promise<string> {
      const own = [`--kubeconfig=${plane.kubeconfig}`, `--cache-dir=${folder}`];
      const args = [tool("kubectl"), ...own, ...line.split(" ")];
      const { code, stdout, stderr } = await run(args, { stdin, timeoutMs: 120_000 });
      assert.equal(code, 0, stderr);
      return stdout;
    }
    const served = async (what: string, stdin = ""): Promise<Fields[]> =>
      (JSON.parse(await kubectl(`get ${what} -o json`, stdin)) as { items: Fields[] }).items;
    const stored = async (): Promise<readonly { key: Uint8Array; value: Uint8Array }[]> =>
      (await client.kv.range({ prefix: "/registry/" })).rows;
    const [definition = "", ...others] = OBJECTS.split("\n---\n");

    async function applyAll(first: string, rest: readonly string[]): Promise<void> {
      await kubectl("apply -f -", first);
      await until("the definition is served", 60_000, async () => {
        return (await plane.call("GET", "/apis/example.com/v1/widgets")).status === 200;
      });
      await kubectl("apply -f -", rest.join("\n---\n"));
    }

    before(async () => {
      const keys = [{ name: "key1", secret: randomBytes(32).toString("base64") }];
      const encryption = {
        apiVersion: "apiserver.config.k8s.io/v1",
        kind: "EncryptionConfiguration",
        resources: [{ resources: ["podtemplates"], providers: [{ aescbc: { keys } }] }],
      };
      writeFileSync(join(folder, "encryption"), JSON.stringify(encryption));
      cluster = await Cluster.start({ product: "quorate", members: 1 });
      const endpoints = [cluster.member(0).clientUrl];
      client = new Client({ endpoints });
      plane = await ControlPlane.start(endpoints, {
        controllers: false,
        flags: [
          ...flags,
          // The machine may have no default route.
          "--advertise-address=127.0.0.1",
          `--encryption-provider-config=${folder}/encryption`,
          // Without controllers, nothing would remove its finalizers.
          "--disable-admission-plugins=StorageObjectInUseProtection",
        ],
      });
      await applyAll(definition, others);
    });
    after(async () => {
      client.close();
      await cluster.stop();
      await plane.stop();
      rmSync(folder, { recursive: true });
    });

    it("each stored object is what the API serves", async (context) => {
      // The API adds some defaults when it reads an object. An update stores them.
      await kubectl("annotate -f - touched=yes", OBJECTS);
      const resources = (await kubectl("api-resources --verbs=list,watch -o name")).trim();
      const what = `${resources.replaceAll("\n", ",")} -A --show-managed-fields`;
      const name = ({ apiVersion, kind, metadata }: Fields): string =>
        JSON.stringify([apiVersion, kind, fieldsAt(metadata)["uid"]]);
      const values = await stored();
      const objects = new Map((await served(what)).map((object) => [name(object), object]));
      const kinds = new Set<unknown>();
      for (const { key, value } of values) {
        const { format, gaps } = await showValue(key, value);
        const path = Buffer.from(key).toString();
        assert.deepEqual(gaps, [], path);
        if (path.includes("/widgets/")) assert.equal(format, custom);
        // Allocations are not served, and definitions only in another version.
        if (
          /\/(ranges|masterleases|peerserverleases|podtemplates|customresourcedef\w+)\//.test(path)
        )
          continue;
        const object = comparable((await decodeObject(format as Encoding, value))?.object);
        const expected = comparable(objects.get(name(object)) ?? { missing: path });
        // The API server keeps renewing its own lease.
        if (path.includes("/kube-system/apiserver-")) continue;
        delete fieldsAt(expected, "metadata")["resourceVersion"];
        // Protobuf has no type for an embedded object. The API adds it.
        for (const claim of (fieldsAt(object, "spec")["volumeClaimTemplates"] ?? []) as Fields[])
          Object.assign(claim, { apiVersion: "v1", kind: "PersistentVolumeClaim" });
        assert.deepEqual(object, expected, path);
        kinds.add(object["kind"]);
      }
      context.diagnostic(`${values.length} values of ${kinds.size} kinds`);
      assert.ok(kinds.size >= 30);
    });

    it("get --decode shows YAML, hides a Secret, and names an encrypted value", async () => {
      const get = async (...args: readonly string[]): Promise<string> => {
        const endpoints = `--endpoints=${cluster.member(0).clientUrl}`;
        return (await command(["ctl", endpoints, "get", "--decode", ...args])).stdout;
      };
      assert.match(await get("/registry/deployments/default/web"), /^ {2}replicas: 0$/m);
      assert.match(await get("/registry/podtemplates/default/web"), /aescbc v1, "key1"/);
      assert.doesNotMatch(await get("--prefix", "/registry/"), /swordfish|c3dvcmRmaXNo/);
      assert.match(await get("/registry/secrets/default/web", "--show-secrets"), /c3dvcmRmaXNo/);
    });

    it("deleted objects come back by kubectl apply", async () => {
      const all = OBJECTS.slice(0, OBJECTS.lastIndexOf("---"));
      const content = async (): Promise<unknown[]> =>
        (await served("-f -", all)).map(({ metadata, ...rest }) => {
          const text = JSON.stringify({ ...rest, name: fieldsAt(metadata)["name"], status: null });
          // Kubernetes chooses addresses and the labels of a Job anew.
          return text.replaceAll(/10\.96\.[\d.]+|[\da-f-]{36}/g, "");
        });
      const earlier = await content();
      const uids = (await served("-f -", all)).map(({ metadata }) => fieldsAt(metadata)["uid"]);
      const manifests = new Map<unknown, string>();
      for (const { key, value } of await stored()) {
        const manifest = await applicableForm(key, value, { showsSecrets: true });
        if (manifest.kind !== "manifest") continue;
        const shown = await showValue(key, value);
        const { uid } = fieldsAt(parse(shown.text) as Fields, "metadata");
        if (uids.includes(uid)) assert.match(shown.manager ?? "", /kube/);
        manifests.set(uid, manifest.text);
      }
      await kubectl("delete -f -", all.slice(definition.length));
      await kubectl("delete -f -", definition);
      const [first = "", ...rest] = uids.map((uid) => manifests.get(uid) ?? "");
      await applyAll(first, rest);
      assert.deepEqual(await content(), earlier);
    });

    it("kubectl reads any text in the YAML as it was", async () => {
      const words = [
        "y",
        "No",
        "on",
        "~",
        "null",
        "0777",
        "0o7",
        "0X1F",
        "1_0",
        "1e3",
        "12:30",
        "<<",
      ];
      const pieces = Array.from(
        " \n\t\r#:-'\"\\|>=.01e_\u0085\u00a0\u2028\u202e\ufeff\ufffe\u001b\u007f",
      );
      const unit = fc.constantFrom(...pieces, ...words, "\u{e0001}", "---", "2001-01-01", "abc");
      const texts = [
        ...words,
        ...(await fc.sample(fc.string({ unit }), { seed: 31, numRuns: 3000 })),
      ];
      const free = { list: texts, map: Object.fromEntries(texts.map((text) => [text, text])) };
      const metadata = { name: "texts" };
      const widget = { apiVersion: "example.com/v1", kind: "Widget", metadata, spec: { free } };
      const path = "/apis/example.com/v1/namespaces/default/widgets";
      assert.equal((await plane.call("POST", path, widget)).status, 201);
      const found = (await stored()).find(({ key }) => Buffer.from(key).includes("default/texts"));
      assert.ok(found !== undefined);
      const manifest = await applicableForm(found.key, found.value);
      assert.ok(manifest.kind === "manifest");
      const read = await kubectl("create --dry-run=client -o json -f -", manifest.text);
      assert.deepEqual(fieldsAt(JSON.parse(read) as Fields, "spec", "free"), free);
    });
  });
}
