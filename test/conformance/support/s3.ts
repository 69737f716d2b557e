/** Starts an S3 server that stores objects in a directory: versitygw, built by `test/support/cluster/build s3`. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { S3Client } from "@aws-sdk/client-s3";
import type { S3Settings } from "../../../src/backup/s3.ts";
import { freePorts } from "../../support/cluster.ts";
import { Pki } from "../../support/tls.ts";
import { tool, until } from "../../support/tools.ts";

const BUCKET = "backups";
const KEYS = { accessKeyId: "test-access", secretAccessKey: "test-secret", sessionToken: null };

export class S3Server {
  readonly settings: S3Settings;
  /** Directory with the bucket's objects as files. */
  readonly objects: string;
  readonly #folder: string;
  readonly #command: readonly string[];
  #child: ChildProcess;

  /** Starts with an empty bucket, and with TLS from its own CA. */
  static async start(): Promise<S3Server> {
    const [port = 0] = await freePorts(1);
    const server = new S3Server(port);
    await until("the server of S3 answers", 30_000, () => server.#answers());
    return server;
  }

  private constructor(port: number) {
    this.#folder = mkdtempSync(join(tmpdir(), "s3-"));
    const data = join(this.#folder, "data");
    const metadata = join(this.#folder, "metadata");
    const versions = join(this.#folder, "versions");
    this.objects = join(data, BUCKET);
    mkdirSync(this.objects, { recursive: true });
    mkdirSync(metadata);
    mkdirSync(versions);
    const pki = new Pki(join(this.#folder, "tls"));
    const flags = [
      `--access=${KEYS.accessKeyId}`,
      `--secret=${KEYS.secretAccessKey}`,
      `--port=127.0.0.1:${port}`,
      `--cert=${pki.path("server.pem")}`,
      `--key=${pki.path("server.key")}`,
      "--keep-alive",
      "--quiet",
    ];
    this.settings = {
      bucket: BUCKET,
      region: null,
      endpoint: `https://127.0.0.1:${port}`,
      forcePathStyle: true,
      checksums: "WhenRequired",
      ca: pki.trusted,
      credentials: KEYS,
      objects: null,
    };
    // Keeps metadata in separate files, because not every file system supports the attributes that the server prefers.
    const files = ["posix", "--sidecar", metadata, "--versioning-dir", versions, data];
    this.#command = [...flags, ...files];
    this.#child = this.#spawn();
  }

  #spawn(): ChildProcess {
    return spawn(tool("versitygw"), [...this.#command], {
      stdio: ["ignore", "ignore", "inherit"],
    });
  }

  /** Amazon's own client, for what no backup does. The caller destroys it. */
  client(): S3Client {
    const { endpoint, ca } = this.settings;
    return new S3Client({
      ...(endpoint === null || ca === null
        ? {}
        : { endpoint, requestHandler: { httpsAgent: { ca } } }),
      region: "us-east-1",
      forcePathStyle: true,
      credentials: { ...KEYS, sessionToken: "" },
    });
  }

  async #answers(): Promise<boolean> {
    if (this.#child.exitCode !== null) throw new Error("the server of S3 ended early");
    const { openS3 } = await import("../../../src/backup/s3.ts");
    const limits = { connectMs: 500, idleMs: 2_000, attempts: 1, pauseMs: 0 };
    const store = await openS3(this.settings, limits);
    try {
      await store.probe(AbortSignal.timeout(2_000));
      return true;
    } catch {
      return false;
    } finally {
      store.close();
    }
  }

  /** Stops responding, but keeps the connections open. */
  freeze(): void {
    this.#child.kill("SIGSTOP");
  }

  async kill(): Promise<void> {
    const gone = new Promise((resolve) => this.#child.once("exit", resolve));
    this.#child.kill("SIGCONT");
    this.#child.kill("SIGKILL");
    await gone;
  }

  /** Starts it again after `kill`, with the same objects. */
  restart(): void {
    this.#child = this.#spawn();
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) await this.kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
