/** The cluster of `npm run bench -- age`: three members with mutual TLS, a memory limit, and a revision near a power of two. */
import { copyFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import type { Cluster } from "../support/cluster.ts";
import { Sickness } from "../support/sickness.ts";
import type { Pki } from "../support/tls.ts";
import { succeed } from "../support/tools.ts";
import { commandOf } from "./comparison.ts";
import { MIB } from "./kubeload.ts";
import { MemoryLimit } from "./memory-limit.ts";

export const MEMORY_MIB = 512;
/** Bounds the disk space. */
export const QUOTA_MIB = 4096;
/** Short, so that a pause before a measurement outlasts the tokens that were given up. */
export const TOKEN_SECONDS = 30;
/** The first heavy load writes more than this. */
const REVISIONS_BELOW_LIMIT = 5_000;

export interface Setup {
  /** `quorate`, or the folder of a checkout. */
  readonly side: string;
  readonly tls: Pki;
  /** The revision that the run crosses. */
  readonly revisionLimit: number;
  /** The folder that gets the logs. */
  readonly output: string;
}

export async function withAgingCluster(
  setup: Setup,
  body: (sickness: Sickness) => Promise<void>,
): Promise<void> {
  const { side, tls, output } = setup;
  const [node = "", ...main] = commandOf(side);
  // Node's loader of TypeScript would add to the memory that is compared.
  const preload = tls.path("age-preload.mjs");
  const entryPoints = [join(import.meta.dirname, "age-preload.ts")];
  await build({ entryPoints, outfile: preload, bundle: true, platform: "node", format: "esm" });
  const options = {
    product: "quorate",
    command: [node, `--import=${preload}`, ...main],
    members: 3,
    flags: [
      `--quota-backend-bytes=${QUOTA_MIB * MIB}`,
      `--auth-token-ttl=${TOKEN_SECONDS}`,
      // At the usual cost, the logins of the turnover alone would need several cores.
      "--bcrypt-cost=4",
    ],
    tls,
  } as const;
  using limits = new DisposableStack();
  await Sickness.use(options, async (sickness, cluster) => {
    try {
      await raiseRevision(cluster, setup);
      for (const member of cluster.members) {
        const { wrapper } = limits.use(new MemoryLimit(MEMORY_MIB * MIB));
        member.command = [...wrapper, ...member.command];
        cluster.restart(member);
      }
      await cluster.awaitHealthy();
      await body(sickness);
    } finally {
      for (const { name, logFile } of cluster.members)
        copyFileSync(logFile, join(output, `${name}.log`));
    }
  });
}

/** Stops the members, and restores all of them from a snapshot. */
async function raiseRevision(cluster: Cluster, { side, tls, revisionLimit }: Setup): Promise<void> {
  const seed = join(cluster.folder, "seed.db");
  const connection = [`--endpoints=${cluster.member(0).clientUrl}`, ...tls.clientFlags];
  await succeed([...commandOf(side), "ctl", ...connection, "snapshot", "save", seed]);
  await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
  for (const { name, dataDir, peerUrl } of cluster.members) {
    rmSync(dataDir, { recursive: true, force: true });
    await succeed([
      ...commandOf(side),
      "snapshot",
      "restore",
      seed,
      `--name=${name}`,
      `--data-dir=${dataDir}`,
      `--initial-cluster=${cluster.initialCluster}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--bump-revision=${revisionLimit - REVISIONS_BELOW_LIMIT}`,
      "--min-revision=0",
    ]);
  }
}
