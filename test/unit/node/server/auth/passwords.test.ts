// @slow
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { Worker } from "node:worker_threads";
import { Passwords } from "../../../../../node/server/auth/passwords.ts";

const passwords = new Passwords(4);
after(() => passwords.close());

describe("Passwords", () => {
  it("hashes have etcd's format, differ each time, and match only their password", async () => {
    const [one, other] = await Promise.all([passwords.hash("secret"), passwords.hash("secret")]);
    assert.match(one, /^\$2a\$04\$[./A-Za-z0-9]{53}$/);
    assert.notEqual(one, other);
    assert.equal(await passwords.matches("secret", one), true);
    assert.equal(await passwords.matches("Secret", one), false);
    assert.equal(await passwords.matches("", one), false);
  });

  it("hashes of other implementations can be checked", async () => {
    // A vector of jBCrypt, for the password "abc".
    const known = "$2a$06$If6bvum7DFjUnE9p2uDeDu0YHzrHM6tf.iqN8.yx.jNN1ILEf7h0i";
    assert.equal(await passwords.matches("abc", known), true);
    assert.equal(await passwords.matches("abd", known), false);
    assert.equal(await passwords.matches("abc", "no hash"), false);
    assert.equal(await passwords.matches("abc", ""), false);
  });

  it("without a hash no password matches, and the check takes as much processor time as with one", async () => {
    const slow = new Passwords(9);
    const hash = await slow.hash("secret");
    const time = async (given: string | null): Promise<number> => {
      const before = process.cpuUsage();
      assert.equal(await slow.matches("wrong", given), false);
      const { user, system } = process.cpuUsage(before);
      return user + system;
    };
    await time(hash);
    const times: number[] = [];
    for (let at = 0; at < 5; at++) times.push((await time(null)) / (await time(hash)));
    slow.close();
    const median = times.toSorted((a, b) => a - b)[2] ?? 0;
    assert.ok(median > 0.4 && median < 2.5, `${median} times as long`);
  });

  it("hashing does not block the event loop", async () => {
    const slow = new Passwords(10);
    let iterations = 0;
    const timer = setInterval(() => iterations++, 1);
    await slow.hash("secret");
    clearInterval(timer);
    slow.close();
    assert.ok(iterations >= 5, `${iterations} iterations`);
  });

  it("drops the waiting requests of callers that have left, which makes room for others", async () => {
    const hash = await passwords.hash("secret");
    for (const count of [10, 1_002]) {
      const caller = { remoteAddress: "a:1", ended: false };
      const left = Array.from({ length: count }, () => passwords.matches("secret", hash, caller));
      const outcomes = Promise.allSettled(left);
      caller.ended = true;
      assert.equal(await passwords.matches("secret", hash), true);
      const checked = (await outcomes).filter(({ status }) => status === "fulfilled");
      assert.equal(checked.length, 2, "only those that had a thread already");
    }
  });

  it("a login overtakes a storm from another host, or of another user, even if the queue is full", async () => {
    for (const [remoteAddress, user] of [
      ["other:1", "storm"],
      ["storm:1", "other"],
    ] as const) {
      const own = new Passwords(4);
      const hash = await own.hash("secret");
      const caller = { remoteAddress: "storm:1", ended: false };
      let [checked, rejected] = [0, 0];
      for (let at = 0; at < 1_002; at++)
        own.matches(`guess ${at}`, hash, caller, "storm").then(
          () => checked++,
          () => rejected++,
        );
      assert.equal(await own.matches("secret", hash, { remoteAddress, ended: false }, user), true);
      assert.ok(checked < 500, `${checked} came first`);
      assert.equal(rejected, 1);
      own.close();
    }
  });

  it("one comparison answers the waiting logins with the same user, password, and hash, and no others", async (t) => {
    const [hash, changed] = await Promise.all([passwords.hash("secret"), passwords.hash("new")]);
    const posted = t.mock.method(Worker.prototype, "postMessage");
    const logIn = (password: string, against: string | null): Promise<boolean> =>
      passwords.matches(password, against, { remoteAddress: "a:1", ended: false }, "user");
    const repeats = Array.from({ length: 50 }, () => logIn("secret", hash));
    const others = [logIn("wrong", hash), logIn("secret", changed), logIn("secret", null)];
    assert.deepEqual(new Set(await Promise.all(repeats)), new Set([true]));
    assert.deepEqual(await Promise.all(others), [false, false, false]);
    assert.equal(posted.mock.callCount(), 2 + others.length);
  });

  it("waiting requests fail when it is closed, and too many are rejected", async () => {
    const closing = new Passwords(10);
    const waiting = Array.from({ length: 1_100 }, () =>
      closing.hash("x").then(
        () => "done",
        (error: Error) => error.message,
      ),
    );
    await Promise.resolve();
    closing.close();
    const outcomes = await Promise.all(waiting);
    const count = (text: string): number => outcomes.filter((each) => each === text).length;
    assert.equal(count("etcdserver: too many requests"), 98);
    assert.equal(count("etcdserver: server stopped"), 1_002);
  });
});
