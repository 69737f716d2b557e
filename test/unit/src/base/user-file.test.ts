// @slow
/** Each kind of file that users bring, as editors save it and from pipes. */
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { createHmac, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { delimiter } from "node:path";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { transferOptions } from "../../../support/transfer-commands.ts";
import { openTokens } from "../../../../node/base/config/auth-token.ts";
import { loadConfig } from "../../../../node/base/config/config.ts";
import { areFilesEqual, readFiles } from "../../../../node/base/tls/material.ts";
import { openStore, gcsCredentials } from "../../../../src/backup/transfer/options.ts";
import { Credentials } from "../../../../operator/kube/credentials.ts";
import { readUserBytes } from "../../../../src/base/user-file.ts";
import { readCredentials } from "../../../../src/client/tls.ts";
import { encodePem } from "../../../../src/x509/pem.ts";
import { issueRevocationList } from "../../../../src/x509/revocation-list.ts";
import { savedForms } from "../../../support/saved-forms.ts";
import { command } from "../../../support/command-io.ts";
import { HOUR_MS, Scene } from "../../node/base/tls/fixture.ts";
import { VirtualTime } from "../../../model/operator/virtual-time.ts";

const READER = new URL("../../../../src/base/user-file.ts", import.meta.url).href;

let scene: Scene;
beforeEach(() => (scene = new Scene()));
afterEach(() => scene.close());

function fileWith(name: string, content: string | Uint8Array): string {
  scene.pki.replace(name, content);
  return scene.pki.path(name);
}

/** Another process writes it, since the reader blocks this one. */
function pipeWith(content: string): string {
  const pipe = scene.pki.path("pipe");
  execFileSync("mkfifo", [pipe]);
  const writer = spawn("sh", ["-c", 'printf %s "$1" >"$0"', pipe, content], { stdio: "ignore" });
  scene.open.push({ close: () => writer.kill() });
  return pipe;
}

describe("a file in any form", () => {
  it("gives members and clients their certificates, keys and revocations", async () => {
    const { pki } = scene;
    const times = [new Date(), new Date(Date.now() + HOUR_MS)] as const;
    const list = issueRevocationList(pki.authority, [10n], 1n, ...times);
    const settings = scene.clientSettings(`--client-crl-file=${fileWith("crl", list)}`);
    const { material } = await scene.opened(settings);
    assert.equal(material.revoked?.serials.size, 1);
    const texts = {
      "server.pem": pki.server.certificate,
      "server.key": pki.server.key,
      "ca.pem": pki.trusted,
      crl: encodePem("X509 CRL", list),
    };
    for (const form of savedForms("").keys()) {
      for (const [name, each] of Object.entries(texts))
        fileWith(name, savedForms(each).get(form) ?? "");
      const { inUse, revoked } = (await scene.opened(settings)).material;
      assert.deepEqual([inUse, revoked], [material.inUse, material.revoked], form);
      const file = (name: string): { file: string } => ({ file: pki.path(name) });
      readCredentials({ ca: file("ca.pem"), cert: file("server.pem"), key: file("server.key") });
    }
  });

  it("gives a key for tokens, but a shared secret is every byte, as in etcd", () => {
    const sign = (method: string, key: Buffer): string => {
      const flag = `--auth-token=jwt,sign-method=${method},priv-key=${fileWith("jwt", key)}`;
      const scheme = openTokens(loadConfig([flag], {}).authToken);
      assert.ok(scheme.kind === "jwt");
      return scheme.jwt.sign({ user: "a", revision: 1 }, 0);
    };
    const { privateKey } = generateKeyPairSync("ed25519");
    const pem = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
    for (const [form, bytes] of savedForms(pem)) {
      assert.equal(sign("EdDSA", bytes), sign("EdDSA", Buffer.from(pem)), form);
      const [header, body, signature] = sign("HS256", bytes).split(".");
      const expected = createHmac("sha256", bytes).update(`${header}.${body}`);
      assert.equal(signature, expected.digest("base64url"), form);
    }
  });

  it("gives a store its credentials", async (t) => {
    for (const [form, bytes] of savedForms('{"type":"é"}\n')) {
      const options = transferOptions([`--gcs-key-file=${fileWith("key", bytes)}`]);
      const credentials = gcsCredentials(options);
      assert.ok(credentials.kind === "key");
      assert.deepEqual(JSON.parse(credentials.json), { type: "é" }, form);
    }
    const latin = fileWith("key", Buffer.from('{"type":"é"}', "latin1"));
    assert.throws(
      () => gcsCredentials(transferOptions([`--gcs-key-file=${latin}`])),
      /--gcs-key-file=.*key: line 1 is not UTF-8/,
    );
    t.after(() => delete process.env["AWS_ACCESS_KEY_ID"]);
    process.env["AWS_ACCESS_KEY_ID"] = "\ufeffid\r\n";
    (await openStore(transferOptions(["--store=claim", `--claim-root=${scene.folder}`]))).close();
    assert.equal(process.env["AWS_ACCESS_KEY_ID"], "id");
  });

  it("is a kubeconfig, whose errors quote none of it", (t) => {
    const before = process.env["KUBECONFIG"] ?? "";
    t.after(() => (process.env["KUBECONFIG"] = before));
    const clusters = "clusters:\n- name: c\n  cluster: {server: 'https://127.0.0.1:1'}\n";
    const contexts =
      "current-context: x\ncontexts:\n- name: x\n  context: {cluster: c, namespace: n}\n";
    for (const [form, bytes] of savedForms(contexts)) {
      const files = [fileWith("a", savedForms(clusters).get(form) ?? ""), fileWith("b", bytes)];
      process.env["KUBECONFIG"] = files.join(delimiter);
      assert.equal(new Credentials({}, new VirtualTime()).namespace, "n", form);
    }
    const latin = fileWith("latin", Buffer.from(`${clusters}${contexts}# é`, "latin1"));
    assert.throws(
      () => new Credentials({ kubeconfig: latin }, new VirtualTime()),
      /latin: line 8 is not UTF-8/,
    );
    const kubeconfig = fileWith("broken", "token: hunter2\n  a: [");
    assert.throws(
      () => new Credentials({ kubeconfig }, new VirtualTime()),
      ({ message }: Error) => message.includes(kubeconfig) && !message.includes("hunter2"),
    );
  });
});

describe("a pipe", () => {
  it("gives a key at the start and at each reload", async () => {
    const key = readFileSync(scene.pki.path("server.key"), "utf8");
    const settings = scene.clientSettings(`--key-file=${pipeWith(key)}`);
    await scene.opened(settings);
    assert.ok(areFilesEqual(await readFiles(settings), await readFiles(settings)));
  });

  it("blocks nothing else while a reload waits for it, and two reloads get all of it", () => {
    const pipe = scene.pki.path("late");
    execFileSync("mkfifo", [pipe]);
    const script = `import { writeFile } from "node:fs/promises";
      import { rereadUserBytes } from "${READER}";
      const reads = [0, 1].map(() => rereadUserBytes(process.argv[1]));
      setTimeout(() => writeFile(process.argv[1], "key"), 100);
      process.stdout.write((await Promise.all(reads)).join());`;
    const args = ["--no-warnings", "--input-type=module", "-e", script, pipe];
    const options = { timeout: 20_000, killSignal: "SIGKILL" } as const;
    assert.equal(String(spawnSync(process.execPath, args, options).stdout), "key,key");
  });

  it("is an error if it is empty, and not a configuration with all defaults", () => {
    assert.throws(
      () => loadConfig([`--config-file=${pipeWith("")}`], {}),
      /--config-file=\S+ is a pipe with nothing in it/,
    );
  });

  it("is no snapshot, and the error says what to do", async () => {
    const { code, stderr } = await command(["snapshot", "status", pipeWith("")]);
    assert.equal(code, 2);
    assert.match(stderr, /pipe is a pipe, .*save it to a file first/);
  });

  it("is rejected by a member if its descriptor would be closed, as that of zsh is", () => {
    const main = fileURLToPath(new URL("../../../../node/main.ts", import.meta.url));
    const args = [main, "--config-file=/proc/self/fd/11"];
    const { status, stderr } = spawnSync(process.execPath, args, { env: {}, timeout: 60_000 });
    assert.equal(status, 2);
    assert.match(String(stderr), /fd\/11 cannot be read, because .* use - for standard input/);
  });

  it("may be standard input, also a socket that does not block and is written late", async () => {
    const script = `import { readUserBytes } from "${READER}";
      process.stdin.pause();
      process.stderr.write("reading");
      process.stdout.write(Buffer.concat([readUserBytes("/dev/stdin"), readUserBytes("-")]));`;
    const child = spawn(process.execPath, ["--no-warnings", "--input-type=module", "-e", script]);
    await once(child.stderr, "data");
    child.stdin.end("a\n");
    assert.equal(await text(child.stdout), "a\na\n");
  });
});

it("what is not a small file is an error that names it", () => {
  assert.throws(() => readUserBytes("/dev/zero"), /\/dev\/zero is too large/);
  assert.throws(() => readUserBytes(scene.folder, "--flag"), /--flag cannot be read \(EISDIR\)/);
});
