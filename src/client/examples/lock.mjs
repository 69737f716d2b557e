// A lock with a fencing token. A holder can stall for longer than its lease lasts, and then continue as if it still had the lock.
// No lock can prevent that. So each write carries the lock's revision, and the protected resource rejects an outdated one.
// Keys in the cluster need no token: write them with `lock.kv`.
import { Client } from "quorate-client";

const ENDPOINTS =
  process.env["QUORATE_ENDPOINTS"] ?? "127.0.0.1:2379,127.0.0.1:12379,127.0.0.1:22379";
const NAME = "examples/lock";
/** Longer than the members need to elect a leader, since no lease is renewed meanwhile. */
const TTL_SECONDS = 5;

/** Stands for a resource outside Quorate, such as a database that runs `UPDATE … WHERE token <= ?`. */
class Storage {
  report = "";
  #token = 0;

  /**
   * @param {number} token
   * @param {string} report
   */
  write(token, report) {
    if (token < this.#token) {
      console.log(`storage: rejects token ${token}, because it has seen ${this.#token}`);
      return;
    }
    this.#token = token;
    this.report = report;
    console.log(`storage: accepts token ${token}`);
  }
}

const storage = new Storage();
// Each worker stands for a process, so each has its own client.
const slow = new Client({ endpoints: ENDPOINTS.split(",") });
const quick = new Client({ endpoints: ENDPOINTS.split(",") });

const stale = await slow.lock(NAME, { ttl: TTL_SECONDS });
console.log(`worker-1: holds the lock with token ${stale.revision}`);
console.log("worker-1: stalls, and its lease expires");
// To the cluster, a closed client looks like a stalled process: it renews nothing.
slow.close();

const lock = await quick.lock(NAME, { ttl: TTL_SECONDS });
console.log(`worker-2: holds the lock with token ${lock.revision}`);
storage.write(lock.revision, "the report of worker-2");
await lock.unlock();
quick.close();

console.log("worker-1: continues, unaware that it has lost the lock");
storage.write(stale.revision, "the report of worker-1");
console.log(`storage: holds ${storage.report}`);
