/**
 * Implements `Admin` and `AdminPool`, through which the operator calls the members of a cluster as root. Calls go through the
 * client library, except that `/boot` is read over plain HTTP. port.ts describes each method.
 *
 * `client.call` takes the kind of the call: "read", "write", or "local", which a member answers without the leader.
 */
import { CANARY_KEY } from "../../src/api/impairments.ts";
import { openAsRoot, firstAccepted } from "../../src/client/passwords.ts";
import type { BootReport } from "../../src/api/boot.ts";
import { isFreeze } from "../../src/api/freeze-alarm.ts";
import { type MemberVitals, diskVitals, eventsRequest } from "../../src/api/gen/events.ts";
import { Events, Follow, Usage } from "../../src/api/gen/methods.ts";
import { UsageGrouping, usageRequest } from "../../src/api/gen/usage.ts";
import { AlarmType, Client, ClientError } from "../../src/client/client.ts";
import { nonceOfPreviousDir } from "../../src/process/restore-dir.ts";
import { printable } from "../../src/reports/report.ts";
import {
  type Admin,
  type AdminAccess,
  type AdminPool,
  type DiskState,
  type FollowReport,
  type LargestPrefix,
  type MemberState,
  type RaisedAlarm,
  type ReachedLimit,
  type StoreUser,
  toAlarmMember,
} from "./port.ts";
import { toFollowReport } from "./follow-report.ts";
import { LargestPrefixCache, RECOUNT_MS } from "./largest-prefix.ts";
import { removeUser, setUser } from "./users.ts";
import { parseBootReport } from "./boot-report.ts";
import { digestOf } from "../base/digest.ts";
import { fetchText } from "../base/fetch-text.ts";
import { MEMBER_RESPONSE_LIMITS } from "./response-limits.ts";

/** Deadline of a call with all its attempts. One silent member delays the whole reconcile by this time. */
const CALL_MS = 4_000;
const ATTEMPT_MS = 2_000;
/** Deadline of calls that read or rewrite a database of some gigabytes. */
const WHOLE_DATABASE_MS = 600_000;
/** The deadline of a call for which the leader has to ask another cluster. */
const OTHER_CLUSTER_MS = 20_000;

interface PoolEntry {
  /** A digest of the certificates and passwords with which `admin` was created. */
  readonly digest: string;
  readonly admin: MemberAdmin;
}

/** Keeps one client for each cluster until its certificates or password candidates change. */
export class MemberAdminPool implements AdminPool {
  readonly #entries = new Map<string, PoolEntry>();

  connect(cluster: string, access: AdminAccess): Admin {
    const digest = digestOf([access.tls, access.rootPasswords]);
    const entry = this.#entries.get(cluster);
    if (entry !== undefined && entry.digest === digest) {
      entry.admin.updateAddresses(access);
      return entry.admin;
    }
    entry?.admin.close();
    const admin = new MemberAdmin(access);
    this.#entries.set(cluster, { digest, admin });
    return admin;
  }

  forget(cluster: string): void {
    this.#entries.get(cluster)?.admin.close();
    this.#entries.delete(cluster);
  }

  close(): void {
    for (const cluster of this.#entries.keys()) this.forget(cluster);
  }
}

function hex(id: bigint): string {
  return id.toString(16);
}

function parseHexId(text: string): bigint {
  return BigInt(`0x${text}`);
}

export class MemberAdmin implements Admin {
  #access: AdminAccess;
  /** Null before the first call, and after the members rejected the password. */
  #client: Promise<Client> | null = null;
  readonly #largestPrefixCache = new LargestPrefixCache();

  constructor(access: AdminAccess) {
    this.#access = access;
  }

  /** Changes the members' addresses. If there are no members, later calls reject. */
  updateAddresses(access: AdminAccess): void {
    this.#access = access;
    if (access.members.length === 0) this.close();
    else
      void this.#client
        ?.then((client) => client.setEndpoints(access.members.map((member) => member.client)))
        .catch(() => {});
  }

  close(): void {
    void this.#client?.then((client) => client.close()).catch(() => {});
    this.#client = null;
  }

  async members(): ReturnType<Admin["members"]> {
    const list = await this.#call(({ cluster }) => cluster.list());
    return list.map(({ id, name, peerUrls, isLearner }) => ({
      id: hex(id),
      name,
      peerUrls,
      isLearner,
    }));
  }

  async addLearner(peerUrl: string): Promise<string> {
    const member = await this.#call(({ cluster }) => cluster.add([peerUrl], { learner: true }));
    return hex(member.id);
  }

  async updatePeerUrl(id: string, peerUrl: string): Promise<void> {
    await this.#call(({ cluster }) => cluster.update(parseHexId(id), [peerUrl]));
  }

  async promote(id: string): Promise<boolean> {
    try {
      await this.#call(({ cluster }) => cluster.promote(parseHexId(id)));
      return true;
    } catch (thrown) {
      if (thrown instanceof ClientError && thrown.is("learnerNotReady")) return false;
      if (thrown instanceof ClientError && thrown.is("memberNotLearner")) return true;
      throw thrown;
    }
  }

  async remove(id: string): Promise<void> {
    try {
      await this.#call(({ cluster }) => cluster.remove(parseHexId(id)));
    } catch (thrown) {
      if (!(thrown instanceof ClientError && thrown.is("memberNotFound"))) throw thrown;
    }
  }

  async moveLeader(from: string, targetId: string): Promise<void> {
    const endpoint = this.#endpoint(from);
    await this.#call(({ maintenance }) =>
      maintenance.moveLeader(parseHexId(targetId), { endpoint }),
    );
  }

  async status(member: string): Promise<MemberState> {
    const endpoint = this.#endpoint(member);
    const found = await this.#call(({ maintenance }) => maintenance.status({ endpoint }));
    const { header } = found;
    if (header === null) throw new ClientError("internal", "the status has no header");
    return {
      memberId: hex(header.memberId),
      clusterId: hex(header.clusterId),
      leader: found.leader === 0n ? null : hex(found.leader),
      isLearner: found.isLearner,
      version: found.version,
      raftTerm: found.raftTerm,
      raftIndex: found.raftIndex,
      appliedIndex: found.raftAppliedIndex,
      revision: header.revision,
      dbSize: found.dbSize,
      dbSizeInUse: found.dbSizeInUse,
      dbSizeQuota: found.dbSizeQuota,
      errors: found.errors,
    };
  }

  async freeBytes(member: string): Promise<number | null> {
    return (await this.disk(member)).size?.freeBytes ?? null;
  }

  async disk(member: string): Promise<DiskState> {
    // Asks for no events. With `vitalsOnly`, the member would not look for what is set aside.
    const request = eventsRequest({ sinceUnixMs: Number.MAX_SAFE_INTEGER, limit: 1 });
    const endpoint = this.#endpoint(member);
    const { vitals } = await this.#call((client) =>
      client.call(Events.list, request, "local", { endpoint }),
    );
    // A size of 0 means that the member has not reported that size.
    const { isFull, freeBytes, totalBytes, quotaUsedBytes } = vitals?.disk ?? diskVitals();
    return {
      isFull,
      size: totalBytes === 0 ? null : { freeBytes, totalBytes },
      quotaUsedBytes: quotaUsedBytes === 0 ? null : quotaUsedBytes,
      ...(vitals?.knowsSetAside === true ? previousDataOf(vitals) : {}),
    };
  }

  async reachedLimits(member: string): Promise<readonly ReachedLimit[]> {
    const endpoint = this.#endpoint(member);
    const { limits } = await this.#call((client) =>
      client.call(Usage.listWriters, { sinceStart: false }, "local", { endpoint }),
    );
    return limits
      .filter(({ usedBytes, limitBytes }) => usedBytes >= limitBytes)
      .map(({ prefix, limitBytes }) => ({ prefix: printable(prefix), limitBytes }));
  }

  async linearizableRead(member: string): Promise<number> {
    const endpoint = this.#endpoint(member);
    return (await this.#call(({ kv }) => kv.range(CANARY_KEY, { endpoint, countOnly: true })))
      .revision;
  }

  async hashKv(member: string, revision: number): ReturnType<Admin["hashKv"]> {
    const options = {
      endpoint: this.#endpoint(member),
      revision,
      timeoutMs: WHOLE_DATABASE_MS,
      attemptTimeoutMs: WHOLE_DATABASE_MS,
    };
    const found = await this.#call(({ maintenance }) => maintenance.hashKv(options));
    const { hash, compactRevision, hashRevision, witness, copyId } = found;
    return {
      hash,
      compactRevision,
      revision: hashRevision,
      isWitness: witness,
      copyId: hex(copyId),
    };
  }

  async alarms(): Promise<readonly RaisedAlarm[]> {
    const raised = await this.#call(({ maintenance }) => maintenance.alarms());
    return raised.flatMap(({ memberId, alarm }): RaisedAlarm[] => {
      if (alarm === AlarmType.nospace) return [{ memberId: hex(memberId), alarm: "NOSPACE" }];
      return alarm === AlarmType.corrupt ? [{ memberId: hex(memberId), alarm: "CORRUPT" }] : [];
    });
  }

  async disarm(alarm: RaisedAlarm): Promise<void> {
    const raised = toAlarmMember(alarm);
    // A switch freezes a cluster with a CORRUPT alarm that has a special member ID. If that alarm were cleared, both clusters
    // would accept writes.
    if (isFreeze(raised))
      throw new ClientError(
        "configuration",
        "another cluster has taken over: this one stays frozen",
      );
    await this.#call(({ maintenance }) => maintenance.disarm(raised));
  }

  async compact(revision: number): Promise<void> {
    try {
      await this.#call(({ kv }) => kv.compact(revision));
    } catch (thrown) {
      if (!(thrown instanceof ClientError && thrown.is("compacted"))) throw thrown;
    }
  }

  async defragment(member: string): Promise<void> {
    const options = { endpoint: this.#endpoint(member), timeoutMs: WHOLE_DATABASE_MS };
    await this.#call(({ maintenance }) => maintenance.defragment(options));
  }

  async authEnabled(): Promise<boolean> {
    try {
      return (await this.#call(({ auth }) => auth.status())).enabled;
    } catch (thrown) {
      if (thrown instanceof ClientError && thrown.is("authFailed")) return true;
      throw thrown;
    }
  }

  async rootPasswordAmong(passwords: readonly string[]): Promise<string | null> {
    for (const password of passwords) {
      const client = await firstAccepted([password], (each) => this.#createClient(each));
      client?.close();
      if (client !== null) return password;
    }
    return null;
  }

  async enableAuth(password: string): Promise<void> {
    await this.#call(({ auth }) => enableAuth(auth, password));
    // The client may be logged in with the previous password.
    this.close();
  }

  async setUser(user: StoreUser, renewsCredential: boolean): Promise<void> {
    await this.#call(({ auth }) => setUser(auth, user, renewsCredential));
  }

  async removeUser(user: Pick<StoreUser, "name" | "ownRole">): Promise<void> {
    await this.#call(({ auth }) => removeUser(auth, user));
  }

  async roles(): Promise<readonly string[]> {
    return await this.#call(({ auth }) => auth.roles());
  }

  async rolesOf(user: string): Promise<readonly string[]> {
    try {
      return await this.#call(({ auth }) => auth.rolesOf(user));
    } catch (thrown) {
      if (thrown instanceof ClientError && thrown.is("userNotFound")) return [];
      throw thrown;
    }
  }

  async following(): Promise<FollowReport> {
    const answer = await this.#call((client) => client.call(Follow.status, {}, "read"));
    return toFollowReport(answer);
  }

  async beginFollowing(): Promise<void> {
    const options = { timeoutMs: OTHER_CLUSTER_MS, attemptTimeoutMs: OTHER_CLUSTER_MS };
    await this.#call((client) => client.call(Follow.begin, {}, "write", options));
  }

  largestPrefix(member: string): LargestPrefix | null {
    return this.#largestPrefixCache.read(performance.now(), async () => {
      const request = usageRequest({
        by: UsageGrouping.resource,
        wait: true,
        maxAgeMs: RECOUNT_MS,
      });
      const endpoint = this.#endpoint(member);
      const options = { endpoint, timeoutMs: RECOUNT_MS, attemptTimeoutMs: RECOUNT_MS };
      return await this.#call((client) => client.call(Usage.count, request, "local", options));
    });
  }

  async boot(member: string): Promise<BootReport> {
    const address = this.#access.members.find(({ name }) => name === member);
    if (address === undefined) throw new ClientError("unavailable", `pod ${member} has no address`);
    const text = await fetchText(new URL("/boot", address.probe));
    return parseBootReport(text);
  }

  #endpoint(member: string): string {
    const address = this.#access.members.find(({ name }) => name === member);
    if (address === undefined) throw new ClientError("unavailable", `pod ${member} has no address`);
    return address.client;
  }

  /** Makes a call. If the members reject the password, the client is closed, and the next call tries all passwords again. */
  async #call<T>(act: (client: Client) => Promise<T>): Promise<T> {
    const client = (this.#client ??= this.#open());
    try {
      return await act(await client);
    } catch (thrown) {
      const isPasswordRejected = thrown instanceof ClientError && thrown.is("authFailed");
      if (isPasswordRejected && this.#client === client) this.close();
      throw thrown;
    }
  }

  /** Opens a client as root. A failed attempt is not kept, so the next call tries again. */
  #open(): Promise<Client> {
    const opening = openAsRoot(this.#access.rootPasswords, (password) =>
      this.#createClient(password),
    );
    opening.catch(() => {
      if (this.#client === opening) this.#client = null;
    });
    return opening;
  }

  #createClient(password: string | null): Client {
    const { tls, members } = this.#access;
    return new Client({
      endpoints: members.map(({ client }) => client),
      ...(tls === null
        ? {}
        : { tls: { ca: tls.ca, cert: tls.cert, key: tls.key, serverName: tls.serverNames } }),
      ...(password === null ? {} : { user: { name: "root", password } }),
      // The members are in the same Kubernetes cluster.
      useHttpsProxy: false,
      timeoutMs: CALL_MS,
      attemptTimeoutMs: ATTEMPT_MS,
      ...MEMBER_RESPONSE_LIMITS,
    });
  }
}

/** Gives root this password and the role root, and enables authentication. Skips the steps that are already done. */
async function enableAuth(auth: Client["auth"], password: string): Promise<void> {
  const hasRoot = (await auth.users()).includes("root");
  if (!hasRoot) await auth.addUser("root", password);
  if (!(await auth.roles()).includes("root")) await auth.addRole("root");
  if (!(await auth.rolesOf("root")).includes("root")) await auth.grantRole("root", "root");
  const { enabled } = await auth.status();
  // The password changes last, because calls with the old password fail from here on.
  if (hasRoot) await auth.changePassword("root", password);
  if (!enabled) await auth.enable();
}

/** Picks the previous data of restores from what a member has set aside. */
function previousDataOf({ setAside }: MemberVitals): Pick<DiskState, "setAside"> {
  return {
    setAside: setAside.flatMap(({ path, bytes }) => {
      const id = nonceOfPreviousDir(path);
      return id === null ? [] : [{ id, bytes }];
    }),
  };
}
