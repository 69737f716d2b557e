/** Runs `quorate-operator transfer` as a process. */
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TransferResult, decodeResult } from "../../../src/backup/transfer/result.ts";
import type { S3Settings } from "../../../src/backup/s3.ts";
import { commandOf, OPERATOR } from "../../support/cluster.ts";
import { type Pki, issue } from "../../support/tls.ts";

export interface Transferred {
  /** Null if a signal ended the process. */
  readonly code: number | null;
  /** The content of the termination message; null if the process wrote none. */
  readonly result: TransferResult | null;
  readonly log: string;
}

export interface TransferRun {
  readonly done: Promise<Transferred>;
  /** Resolves once the process has logged `text`. */
  logged(text: string): Promise<void>;
  /** Signals the process and its children, as when a container is killed. */
  kill(signal: NodeJS.Signals): void;
}

/** Starts `transfer ARGS`. */
export function startTransfer(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): TransferRun {
  const folder = mkdtempSync(join(tmpdir(), "transfer-"));
  const resultFile = join(folder, "termination-log");
  const command = [OPERATOR, "transfer", ...args, `--result=${resultFile}`];
  const child = spawn(process.execPath, command, {
    stdio: ["ignore", "ignore", "pipe"],
    env: { ...process.env, AWS_EC2_METADATA_DISABLED: "true", ...environment },
    detached: true,
  });
  let log = "";
  const heard = new Set<() => void>();
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    log += text;
    for (const check of heard) check();
  });
  const done = new Promise<Transferred>((resolve) => {
    child.on("close", (code) => {
      let text = "";
      try {
        text = readFileSync(resultFile, "utf8");
      } catch {
        // The process was killed before it wrote a result.
      }
      rmSync(folder, { recursive: true, force: true });
      resolve({ code, result: decodeResult(text), log });
    });
  });
  const logged = (wanted: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const check = (): void => {
        if (log.includes(wanted)) resolve();
      };
      heard.add(check);
      check();
      void done.then(() => reject(new Error(`it ended without logging ${wanted}:\n${log}`)));
    });
  const kill = (signal: NodeJS.Signals): void => {
    if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, signal);
  };
  return { done, logged, kill };
}

export async function transfer(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<Transferred> {
  return await startTransfer(args, environment).done;
}

/** Flags and environment for a bucket, as in the operator's Jobs. */
export function s3Arguments(
  settings: S3Settings,
  caFile: string,
): { readonly args: readonly string[]; readonly environment: Readonly<Record<string, string>> } {
  writeFileSync(caFile, settings.ca ?? "");
  return {
    args: [
      "--store=s3",
      `--s3-bucket=${settings.bucket}`,
      `--s3-endpoint=${settings.endpoint ?? ""}`,
      "--s3-path-style",
      `--s3-ca-file=${caFile}`,
    ],
    environment: {
      AWS_ACCESS_KEY_ID: settings.credentials?.accessKeyId ?? "",
      AWS_SECRET_ACCESS_KEY: settings.credentials?.secretAccessKey ?? "",
    },
  };
}

/** Writes a client certificate for root, as the Secret of the operator's certificate contains it, and returns the directory. */
export function operatorTls(pki: Pki, folder: string): string {
  mkdirSync(folder, { recursive: true });
  const pair = issue(pki.authority, { commonName: "root", uses: ["client"] });
  writeFileSync(join(folder, "tls.crt"), pair.certificate);
  writeFileSync(join(folder, "tls.key"), pair.key);
  writeFileSync(join(folder, "ca.crt"), pki.trusted);
  return folder;
}

/** The flag with the member's command, which restores need. */
export function quorateArgument(): string {
  return `--quorate=${commandOf("quorate").join(" ")}`;
}
