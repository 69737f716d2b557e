/** Reads and checks the buckets that are kept in memory as a whole, when a store is opened. */
import { Auth } from "../auth/auth.ts";
import { Bucket } from "../backend/buckets.ts";
import type { BackendBuffer } from "../backend/buffer.ts";
import type { Alarms } from "./alarms.ts";
import { AUTH_CODECS } from "./auth-commands.ts";
import type { Members } from "./members.ts";

export async function loadAuth(buffer: BackendBuffer): Promise<Auth> {
  return new Auth(buffer, AUTH_CODECS, {
    auth: await buffer.load(Bucket.auth),
    users: await buffer.load(Bucket.users),
    roles: await buffer.load(Bucket.roles),
  });
}

export async function loadCluster(state: {
  readonly buffer: BackendBuffer;
  readonly members: Members;
  readonly alarms: Alarms;
}): Promise<void> {
  const { buffer, members, alarms } = state;
  await buffer.load(Bucket.meta); // checks the bucket; its records are read by key
  for (const [, payload] of await buffer.load(Bucket.members)) members.load(payload);
  for (const [, payload] of await buffer.load(Bucket.alarms)) alarms.load(payload);
}
