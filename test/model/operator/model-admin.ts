/**
 * The operator's client for members, answered by the modeled members. The hook can delay a call, fail it, or lose its response.
 */
import type { BootReport } from "../../../src/api/boot.ts";
import type {
  Admin,
  AdminAccess,
  AdminPool,
  DiskState,
  FollowReport,
  HistoryHash,
  MemberEntry,
  MemberState,
  RaisedAlarm,
  ReachedLimit,
  StoreUser,
} from "../../../operator/members/port.ts";
import { sleep } from "../../../src/process/time.ts";
import { ConsensusError, type Lineage, type Running, idOf } from "./consensus.ts";
import { VERSION } from "./pod-status.ts";
import { isMuted, testimonyOf } from "./soundness.ts";
import { schemeOfUrl } from "./spoken.ts";
import type { Process, World } from "./world.ts";
import { SET_ASIDE_BYTES } from "./hindrances.ts";

/** Called before and after each call. If it throws, so does the call. */
export type AdminHook = (call: string, when: "before" | "after") => Promise<void>;

const CORRUPT = "etcdserver: corrupt cluster";

export class ModelAdmins implements AdminPool {
  readonly #world: World;
  readonly #hook: AdminHook;

  constructor(world: World, hook: AdminHook) {
    this.#world = world;
    this.#hook = hook;
  }

  connect(_cluster: string, access: AdminAccess): Admin {
    return new ModelAdmin(this.#world, access, this.#hook);
  }

  forget(): void {}
}

export class ModelAdmin implements Admin {
  readonly #world: World;
  readonly #access: AdminAccess;
  readonly #hook: AdminHook;

  constructor(world: World, access: AdminAccess, hook: AdminHook) {
    this.#world = world;
    this.#access = access;
    this.#hook = hook;
  }

  members(): Promise<readonly MemberEntry[]> {
    return this.#call("members", () => {
      const { lineage } = this.#leading();
      return lineage.seats.map(({ id, name, url, learner }) => ({
        id,
        name,
        peerUrls: [url],
        isLearner: learner,
      }));
    });
  }

  disk(member: string): Promise<DiskState> {
    return this.#call(`disk ${member}`, () => {
      const { hindrances, overheadPercent, sizes, percentBytes } = this.#world;
      const usedBytes = (sizes.get(idOf(this.#self(member).disk)) ?? 1) * percentBytes;
      const ids = [...(this.#self(member).disk.setAside?.keys() ?? [])];
      const setAside = ids.map((id) => ({ id, bytes: SET_ASIDE_BYTES }));
      return {
        ...hindrances.diskOf(this.#process(member)),
        setAside,
        quotaUsedBytes: overheadPercent === null ? null : usedBytes,
      };
    });
  }

  reachedLimits(member: string): Promise<readonly ReachedLimit[]> {
    return this.#call(`reachedLimits ${member}`, () =>
      this.#world.hindrances.reachedLimitsOf(this.#process(member)),
    );
  }

  freeBytes(member: string): Promise<number | null> {
    return this.#call(`freeBytes ${member}`, () => this.#world.freeBytes);
  }

  largestPrefix(): ReturnType<Admin["largestPrefix"]> {
    return { name: "/registry/events/", share: 0.62 };
  }

  addLearner(peerUrl: string): Promise<string> {
    return this.#call(`addLearner ${peerUrl}`, () => {
      const { lineage, running } = this.#leading();
      if (lineage.seats.some(({ url }) => url === peerUrl))
        throw new ConsensusError("etcdserver: Peer URLs already exists");
      if (lineage.seats.some(({ learner }) => learner))
        throw new ConsensusError("etcdserver: too many learner members in cluster");
      const voters = lineage.seats.filter(({ learner }) => !learner);
      const connected = running.filter(({ disk }) => voters.some(({ id }) => id === idOf(disk)));
      const stable = this.#world.areConnectionsNew ? 1 : connected.length;
      if (voters.length > 1 && stable < Math.floor((voters.length + 1) / 2) + 1)
        throw new ConsensusError("etcdserver: unhealthy cluster");
      const id = this.#world.newId();
      const seat = { id, url: peerUrl, learner: true, name: "" };
      lineage.reseat([...lineage.seats, seat], running);
      // The learner gets a copy of the leader's database.
      const size = this.#world.sizes.get(lineage.leader ?? "");
      if (size !== undefined) this.#world.sizes.set(id, size);
      return id;
    });
  }

  updatePeerUrl(id: string, peerUrl: string): Promise<void> {
    return this.#call(`updatePeerUrl ${id}`, () => {
      const { lineage, running } = this.#leading();
      if (!lineage.seats.some((each) => each.id === id))
        throw new ConsensusError("etcdserver: member not found");
      if (lineage.seats.some(({ id: other, url }) => other !== id && url === peerUrl))
        throw new ConsensusError("etcdserver: Peer URLs already exists");
      const seats = lineage.seats.map((each) =>
        each.id === id ? { ...each, url: peerUrl } : each,
      );
      lineage.reseat(seats, running);
    });
  }

  promote(id: string): Promise<boolean> {
    return this.#call(`promote ${id}`, () => {
      const { lineage, running } = this.#leading();
      const seat = lineage.seats.find((each) => each.id === id);
      if (seat === undefined) throw new ConsensusError("etcdserver: member not found");
      if (!seat.learner) return true;
      const there = running.find(({ disk }) => idOf(disk) === id);
      if (there === undefined || there.disk.index < lineage.entries.length) return false;
      const seats = lineage.seats.map((each) =>
        each === seat ? { ...each, learner: false } : each,
      );
      lineage.reseat(seats, running);
      return true;
    });
  }

  remove(id: string): Promise<void> {
    return this.#call(`remove ${id}`, () => {
      const { lineage, running } = this.#leading();
      const seats = lineage.seats.filter((each) => each.id !== id);
      if (seats.length < lineage.seats.length) lineage.reseat(seats, running);
    });
  }

  moveLeader(_from: string, targetId: string): Promise<void> {
    return this.#call(`moveLeader ${targetId}`, () => {
      const { lineage, running } = this.#leading();
      const target = running.find(({ disk }) => idOf(disk) === targetId);
      if (target === undefined || target.disk.index < lineage.entries.length)
        throw new ConsensusError("etcdserver: request timed out, leader transfer took too long");
      lineage.leader = targetId;
      lineage.term++;
    });
  }

  status(member: string): Promise<MemberState> {
    return this.#call(`status ${member}`, () => {
      const { lineage } = this.#at(member);
      const process = this.#world.processes.get(member);
      const disk = this.#world.disks.get(process?.claimUid ?? "");
      const self = disk?.sidelined === undefined ? this.#self(member) : { disk };
      const percent = this.#world.sizes.get(idOf(self.disk)) ?? 1;
      const dbSize = percent * this.#world.percentBytes;
      const seat = lineage.seatsAt(self.disk.index).find(({ id }) => id === idOf(self.disk));
      return {
        memberId: idOf(self.disk),
        clusterId: lineage.clusterId,
        leader: lineage.leader,
        isLearner: seat?.learner ?? true,
        version: process?.version ?? VERSION,
        raftTerm: lineage.term,
        raftIndex: self.disk.index,
        appliedIndex: self.disk.index,
        revision: self.disk.index + this.#world.revisionBump,
        dbSize: dbSize + (this.#world.overheadPercent ?? 0) * this.#world.percentBytes,
        // Above 100 percent all of the database is in use; otherwise almost nothing is.
        dbSizeInUse: percent > 100 ? dbSize : this.#world.percentBytes,
        dbSizeQuota: process?.quotaBytes ?? 0,
        errors: [...this.#world.alarms].map((raised) => {
          const [alarm, memberId] = raised.split(" ");
          return `memberID:${BigInt(`0x${memberId}`)} alarm:${alarm} `;
        }),
        // Another history may be longer than the cluster's, and have higher terms.
        ...(disk?.sidelined === undefined
          ? {}
          : { leader: null, raftTerm: 1e3, raftIndex: 1e6, errors: [disk.sidelined] }),
      };
    });
  }

  linearizableRead(member: string): Promise<number> {
    return this.#call(`read ${member}`, () => {
      const { lineage, running } = this.#at(member);
      lineage.elect(running);
      if (lineage.leader === null) throw new ConsensusError("etcdserver: no leader");
      const self = running.find(({ pod }) => pod === member);
      const seat = lineage.seats.find(({ id }) => self !== undefined && id === idOf(self.disk));
      if (seat === undefined || seat.learner)
        throw new ConsensusError("etcdserver: rpc not supported for learner");
      if (isMuted(this.#world, seat.id)) throw new ConsensusError(CORRUPT);
      this.#world.source.assertReadable(lineage);
      // A linearizable read returns after the member has applied everything that was committed when it began.
      const process = this.#world.processes.get(member);
      if (process !== undefined) process.readAt = lineage.entries.length;
      return lineage.entries.length;
    });
  }

  hashKv(member: string, revision: number): Promise<HistoryHash> {
    return this.#call(`hash ${member}`, () => {
      const { disk } = this.#self(member);
      if (disk.isDamaged) throw new Error("a record has a wrong checksum");
      return { ...testimonyOf(this.#world, disk), compactRevision: 0, revision };
    });
  }

  alarms(): Promise<readonly RaisedAlarm[]> {
    return this.#call("alarms", () => {
      this.#leading();
      return [...this.#world.alarms].map((raised) => {
        const [alarm, memberId = ""] = raised.split(" ");
        return { alarm: alarm as RaisedAlarm["alarm"], memberId };
      });
    });
  }

  disarm({ alarm, memberId }: RaisedAlarm): Promise<void> {
    return this.#call("disarm", () => {
      this.#world.care.push(`disarm ${alarm}`);
      this.#world.alarms.delete(`${alarm} ${memberId}`);
    });
  }

  compact(revision: number): Promise<void> {
    return this.#call("compact", () => {
      if ([...this.#world.alarms].some((raised) => raised.startsWith("CORRUPT")))
        throw new ConsensusError(CORRUPT);
      const { care, deletedAt, sizes } = this.#world;
      care.push("compact");
      if (deletedAt === null || revision < deletedAt) return;
      this.#world.deletedAt = null;
      for (const [id, size] of sizes) if (size > 100) sizes.set(id, 98);
    });
  }

  /** Shrinks the database to a quarter, unless all of it is in use. */
  defragment(member: string): Promise<void> {
    return this.#call(`defragment ${member}`, () => {
      this.#world.care.push(`defragment ${member}`);
      const id = idOf(this.#self(member).disk);
      const size = this.#world.sizes.get(id) ?? 1;
      if (size <= 100) this.#world.sizes.set(id, size / 4);
    });
  }

  authEnabled(): Promise<boolean> {
    return this.#call("authEnabled", () => {
      this.#leading(() => {});
      return this.#world.rootPassword !== null;
    });
  }

  rootPasswordAmong(passwords: readonly string[]): Promise<string | null> {
    return this.#call("rootPasswordAmong", () => {
      this.#leading();
      return passwords.find((each) => each === (this.#world.rootPassword ?? each)) ?? null;
    });
  }

  enableAuth(password: string): Promise<void> {
    return this.#call("enableAuth", () => {
      this.#leading();
      this.#world.care.push(`root ${password}`);
      this.#world.rootPassword = password;
    });
  }

  setUser({ name, ownRole, roles }: StoreUser): Promise<void> {
    return this.#call(`setUser ${name}`, () => {
      this.#leading();
      this.#world.users.set(name, [ownRole, ...roles]);
    });
  }

  removeUser({ name }: Pick<StoreUser, "name">): Promise<void> {
    return this.#call(`removeUser ${name}`, () => {
      this.#leading();
      this.#world.users.delete(name);
    });
  }

  roles(): Promise<readonly string[]> {
    return this.#call("roles", () => {
      this.#leading();
      return [...new Set(["root", ...this.#world.users.values()].flat())];
    });
  }

  rolesOf(user: string): Promise<readonly string[]> {
    return this.#call(`rolesOf ${user}`, () => {
      this.#leading();
      return this.#world.users.get(user) ?? [];
    });
  }

  following(): Promise<FollowReport> {
    return this.#call("following", () => this.#world.source.report(this.#leading().lineage));
  }

  beginFollowing(): Promise<void> {
    return this.#call("begin following", () => this.#world.source.adopt(this.#leading().lineage));
  }

  boot(member: string): Promise<BootReport> {
    return this.#call(`boot ${member}`, () => {
      const report = this.#world.report(member);
      if (report === null) throw new ConsensusError(`${member} does not answer`);
      return report;
    });
  }

  async #call<T>(call: string, act: () => T): Promise<T> {
    await this.#hook(call, "before");
    const answer = act();
    await this.#hook(call, "after");
    return answer;
  }

  /** Accepts a client certificate that names root, or one of the passwords. */
  #login(member: string): void {
    const { rootPassword } = this.#world;
    const { tls, rootPasswords, members } = this.#access;
    const url = members.find(({ name }) => name === member)?.client ?? "";
    const isChecked = this.#world.processes.get(member)?.spoken.checksClients === true;
    const isNamed =
      isChecked && tls !== null && schemeOfUrl(url) === "https" && rootPasswords.length === 0;
    if (rootPassword !== null && !isNamed && !rootPasswords.includes(rootPassword))
      throw new ConsensusError("etcdserver: authentication failed, invalid user ID or password");
  }

  #refusal(member: string): string | null {
    const { tls, members } = this.#access;
    const address = members.find(({ name }) => name === member);
    const served = this.#world.processes.get(member)?.spoken.clients;
    const scheme = schemeOfUrl(address?.client ?? "");
    if (served?.has(scheme) !== true) return `${member} does not serve ${scheme}`;
    if (scheme === "http") return null;
    if (this.#world.tls.hasExpired(member, this.#world.time.wall()))
      return "certificate has expired";
    return tls === null ? "no certificate to show" : this.#world.tls.refusal(member, tls);
  }

  #process(member: string): Process {
    this.#at(member);
    const process = this.#world.processes.get(member);
    if (process === undefined) throw new ConsensusError(`${member} does not run`);
    return process;
  }

  #self(member: string): Running {
    const self = this.#at(member).running.find(({ pod }) => pod === member);
    if (self === undefined) throw new ConsensusError(`${member} does not run`);
    return self;
  }

  #at(member: string): { readonly lineage: Lineage; readonly running: readonly Running[] } {
    const lineage = this.#world.lineageOf(member);
    if (lineage === null) throw new ConsensusError(`${member} does not run`);
    const refusal = this.#refusal(member);
    if (refusal !== null) throw new ConsensusError(refusal);
    this.#login(member);
    return { lineage, running: this.#world.running(lineage) };
  }

  /** The cluster of the first known pod that answers and has a leader. */
  #leading(login = (name: string): void => this.#login(name)): {
    readonly lineage: Lineage;
    readonly running: readonly Running[];
  } {
    for (const { name } of this.#access.members) {
      const lineage = this.#world.lineageOf(name);
      if (lineage === null || this.#refusal(name) !== null) continue;
      const running = this.#world.running(lineage);
      if (!running.some(({ pod }) => pod === name)) continue;
      login(name);
      lineage.elect(running);
      if (lineage.leader !== null) return { lineage, running };
    }
    throw new ConsensusError("etcdserver: no leader");
  }
}

/** A hook that only delays calls. */
export function slowly(world: World): AdminHook {
  return async () => await sleep(world.time, world.random.between(1, 20));
}
