/** Members that restart with another build, with the same data and ports. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";

import type { Client } from "../../src/client/client.ts";
import type { Release } from "./releases.ts";
import { Cluster, commandOf, type Member } from "./cluster.ts";
import { until } from "./tools.ts";
import { STABLE } from "./members.ts";
import { unpackReleasedBuild } from "./released-build.ts";

export type Build = "released" | "current";

/** Three voters, and one member that joins temporarily. */
const PLACES = 4;
const VOTERS = 3;

/** A member with this flag accepts a new one without first being connected to its peers for five seconds. */
export const ADDS_AT_ONCE = "--strict-reconfig-check=false";

export class UpgradeCluster {
  readonly #commands: Readonly<Record<Build, readonly string[]>>;
  readonly #cluster: Cluster;

  /** `release` is the released build, and `current` the command that starts this one. */
  static async with(
    release: Release,
    body: (cluster: UpgradeCluster) => Promise<void>,
    current: readonly string[] = commandOf("quorate"),
  ): Promise<void> {
    using released = unpackReleasedBuild(release);
    const commands = { released: released.command, current };
    const cluster = await Cluster.prepare({ product: "quorate", members: PLACES });
    await cluster.use(() => body(new UpgradeCluster(commands, cluster)));
  }

  private constructor(commands: Readonly<Record<Build, readonly string[]>>, cluster: Cluster) {
    this.#commands = commands;
    this.#cluster = cluster;
  }

  member(at: number): Member {
    return this.#cluster.member(at);
  }

  get voters(): readonly Member[] {
    return this.#cluster.members.slice(0, VOTERS);
  }

  #initial(places: number): string {
    const some = this.#cluster.members.slice(0, places);
    return some.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  }

  /** Starts a new cluster with all voters. */
  async begin(build: Build, flags: readonly string[] = []): Promise<void> {
    for (let at = 0; at < VOTERS; at++) {
      this.member(at).command = this.#commands[build];
      this.member(at).start(this.#initial(VOTERS), "new", [...STABLE, ...flags]);
    }
    await Promise.all(this.voters.map((member) => member.awaitHealthy(60_000)));
  }

  /** Stops a member with SIGTERM, and starts it with this build. */
  async restart(at: number, build: Build, flags: readonly string[] = []): Promise<void> {
    await this.replace(at, this.#commands[build], flags);
    await this.member(at).awaitHealthy(60_000);
  }

  /** Like `restart`, with any command, and without waiting for the member to become healthy. */
  async replace(
    at: number,
    command: readonly string[],
    flags: readonly string[] = [],
  ): Promise<void> {
    await this.member(at).stop("SIGTERM");
    this.member(at).command = command;
    this.member(at).start(this.#initial(VOTERS), "new", [...STABLE, ...flags]);
  }

  /** A new member with this build gets a snapshot from the leader. It is removed once it has `key`, and `check` has passed. */
  async joinForAWhile(
    build: Build,
    client: Client,
    key: string,
    check: (member: Member) => Promise<void> = async () => {},
  ): Promise<void> {
    this.member(VOTERS).command = this.#commands[build];
    const member = this.member(VOTERS);
    const id = await addLearner(client, member.peerUrl);
    member.start(this.#initial(PLACES), "existing", STABLE);
    await until(`a new member in the ${build} build has the state`, 60_000, async () => {
      const here = { endpoint: member.endpoint, serializable: true, timeoutMs: 1_000 };
      const found = await client.kv.range(key, here).catch(() => null);
      return found !== null && found.rows.length === 1;
    });
    await check(member);
    await client.cluster.remove(id);
    await member.stop("SIGKILL");
    rmSync(member.dataDir, { recursive: true });
  }
}

/** Retries, since members reject a new one until they have been connected for five seconds. */
async function addLearner(client: Client, peerUrl: string): Promise<bigint> {
  let id: bigint | null = null;
  await until("a learner is taken", 30_000, async () => {
    try {
      ({ id } = await client.cluster.add([peerUrl], { learner: true }));
    } catch (error) {
      assert.match(String(error), /unhealthy cluster/);
    }
    return id !== null;
  });
  assert.ok(id !== null);
  return id;
}
