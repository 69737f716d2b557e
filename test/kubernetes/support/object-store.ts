/**
 * An S3 server on this machine. Pods reach it at QUORATE_E2E_HOST, an address of this machine that the cluster routes to. Without
 * it, the tests that need a store are skipped.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { QUORATE_BACKUP_STORE, SECRET } from "../../../operator/kube/resources.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { freePorts } from "../../support/cluster.ts";
import { tool, until } from "../../support/tools.ts";
import { api } from "./api.ts";

const HOST = process.env["QUORATE_E2E_HOST"];
/** Why tests that need a store are skipped; false if they can run. */
export const NO_S3: string | false =
  HOST === undefined ? "QUORATE_E2E_HOST names no address of this machine that pods reach" : false;
const KEYS = { AWS_ACCESS_KEY_ID: "e2e-access", AWS_SECRET_ACCESS_KEY: "e2e-secret" };

export class ObjectStore {
  readonly bucket = "backups";
  readonly credentials: Readonly<Record<string, string>> = KEYS;
  readonly endpoint: string;
  readonly #folder: string = mkdtempSync(join(tmpdir(), "e2e-s3-"));
  readonly #port: number;
  #child: ChildProcess | null = null;

  static async start(): Promise<ObjectStore> {
    const [port = 0] = await freePorts(1);
    const store = new ObjectStore(port);
    await store.resume();
    return store;
  }

  private constructor(port: number) {
    this.#port = port;
    this.endpoint = `http://${HOST}:${port}`;
    mkdirSync(this.#pathOf(""), { recursive: true });
    mkdirSync(join(this.#folder, "metadata"));
  }

  /** Starts the server, with the objects that it had. */
  async resume(): Promise<void> {
    const port = this.#port;
    const data = join(this.#folder, "data");
    const metadata = join(this.#folder, "metadata");
    const flags = [
      `--access=${KEYS.AWS_ACCESS_KEY_ID}`,
      `--secret=${KEYS.AWS_SECRET_ACCESS_KEY}`,
      `--port=${HOST}:${port}`,
      "--keep-alive",
      "--quiet",
    ];
    this.#child = spawn(tool("versitygw"), [...flags, "posix", "--sidecar", metadata, data], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    await until("the server of S3 answers", 15_000, () => this.#answers(port));
  }

  /** Ends the server, and keeps its objects. */
  async suspend(): Promise<void> {
    if (this.#child === null) return;
    const gone = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    this.#child = null;
    await gone;
  }

  async #answers(port: number): Promise<boolean> {
    const socket = connect(port, HOST);
    try {
      await once(socket, "connect");
      return true;
    } catch {
      return false;
    } finally {
      socket.destroy();
    }
  }

  /** Creates the QuorateBackupStore `s3` and its Secret in a namespace. */
  async register(namespace: string): Promise<void> {
    await api.create<KubeObject & { stringData: object }>(SECRET, {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "s3", namespace },
      stringData: this.credentials,
    });
    await api.create<KubeObject & { spec: object }>(QUORATE_BACKUP_STORE, {
      apiVersion: "quorate.io/v1alpha1",
      kind: "QuorateBackupStore",
      metadata: { name: "s3", namespace },
      spec: {
        s3: {
          bucket: this.bucket,
          endpoint: this.endpoint,
          forcePathStyle: true,
          credentialsSecretRef: { name: "s3" },
        },
      },
    });
  }

  /** Sorted keys of all objects in the bucket, read from the server's directory. */
  keys(): string[] {
    const root = this.#pathOf("");
    const entries = readdirSync(root, { recursive: true, withFileTypes: true });
    return entries
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name).slice(root.length))
      .toSorted();
  }

  /** Stores an object that does not belong to a backup. */
  put(key: string, text: string): void {
    mkdirSync(dirname(this.#pathOf(key)), { recursive: true });
    writeFileSync(this.#pathOf(key), text);
  }

  /** Flips one bit in the middle of an object, as a failing disk would. */
  decay(key: string): void {
    const bytes = readFileSync(this.#pathOf(key));
    const at = bytes.length >> 1;
    bytes[at] = (bytes[at] ?? 0) ^ 1;
    writeFileSync(this.#pathOf(key), bytes);
  }

  #pathOf(key: string): string {
    return join(this.#folder, "data", this.bucket, "/", key);
  }

  async stop(): Promise<void> {
    await this.suspend();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
