/**
 * Boots three machines, writes a key, cuts their power, boots them again, and reads the key. Arguments: a seed, and how many
 * milliseconds a machine may wait for something. Runs as the first process of new network, mount, and process namespaces, so
 * that all it has made ends with it.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "../../../src/base/prng.ts";
import { MAIN } from "../../support/cluster.ts";
import { issue, Pki } from "../../support/tls.ts";
import { Running, until } from "../../support/tools.ts";
import { DOMAIN, NAME_SERVER, serveNames } from "./names.ts";
import { unitSetting } from "./unit.ts";

const NEEDS = ["address", "names", "clock"] as const;
type Need = (typeof NEEDS)[number];

const WAIT_MS = 240_000;
const DECADE_MS = 3_650 * 24 * 3_600_000;
const FINAL_CODES = (unitSetting("Service", "RestartPreventExitStatus") ?? "").split(" ");
const PAUSE_MS = 1_000 * Number(unitSetting("Service", "RestartSec") ?? 0.1);

assert.equal(process.pid, 1, "this program changes the network, and needs its own namespaces");
const [seed = 1, lateMs = 0] = process.argv.slice(2).map(Number);
const random = new Prng(seed);
const pki = new Pki(resolve("pki"));

class Machine {
  readonly name: string;
  readonly address: string;
  readonly #lacks = new Set<Need>();
  /** The command that runs a program in this machine's network. */
  #enter: readonly string[] = [];
  #member: Running | null = null;
  #isOn = false;
  /** What has failed although the machine lacked nothing else. */
  readonly #missed = new Set<Need>();
  /** Whether the member has data. It then starts without the name service, and only its lookups fail. */
  #hasData = false;

  constructor(number: number) {
    this.name = `m${number}`;
    this.address = `10.0.0.${number}`;
  }

  async connect(): Promise<void> {
    const holder = spawn("unshare", ["--net", "sh", "-c", "echo; exec sleep infinity"]);
    await once(holder.stdout, "data");
    this.#enter = [`--target=${holder.pid}`, "--net"];
    shell(`ip link add ${this.name} up master switch type veth peer name eth0 netns ${holder.pid}`);
    this.#ip("link set lo up");
    this.#ip("link set eth0 up");
    const names = [`${this.name}.${DOMAIN}`];
    const uses = ["server", "client"] as const;
    pki.write(this.name, issue(pki.authority, { commonName: "member", names, uses }));
  }

  onLookup(): boolean {
    if (this.#hasData && this.#lacks.size === 1) this.#missed.add("names");
    return !this.#lacks.has("names");
  }

  /** Resolves once the machine has everything. `last` arrives at the end, and not before the member has missed it. */
  async boot(last: Need, clockShiftMs: number): Promise<void> {
    for (const need of NEEDS) this.#lacks.add(need);
    this.#missed.clear();
    this.#ip("address flush dev eth0");
    writeFileSync(`${this.name}.clock`, `${clockShiftMs}`);
    this.#isOn = true;
    const end = sleep(lateMs);
    // A rejection ends the program.
    void sleep(random.between(0, lateMs)).then(() => this.#supervise());
    const others = NEEDS.filter((need) => need !== last);
    await Promise.all(
      others.map((need) => sleep(random.between(0, lateMs)).then(() => this.#supply(need))),
    );
    await until(`${this.name} misses its ${last}`, WAIT_MS, () => this.#missed.has(last));
    await end;
    this.#supply(last);
  }

  async cutPower(): Promise<void> {
    this.#isOn = false;
    this.#hasData = true;
    this.#member?.child.kill("SIGKILL");
    await this.#member?.finished;
  }

  /** Repeats a request until it succeeds. */
  async ask(method: string, body: object): Promise<string> {
    let text = "";
    await until(`${this.name} answers a ${method}`, WAIT_MS, async () => {
      const request = { method: "POST", body: JSON.stringify(body) };
      const answer = await fetch(`http://${this.address}:2379/v3/kv/${method}`, request).catch(
        () => null,
      );
      text = (await answer?.text()) ?? "";
      return answer?.ok === true;
    });
    return text;
  }

  #supply(need: Need): void {
    if (need === "address") this.#ip(`address add ${this.address}/24 dev eth0`);
    if (need === "clock") writeFileSync(`${this.name}.clock`, "0");
    this.#lacks.delete(need);
  }

  /** Does what systemd does with the manual's unit. */
  async #supervise(): Promise<void> {
    for (;;) {
      const lacked = [...this.#lacks];
      this.#member = this.#start();
      const { code, stderr } = await this.#member.finished;
      if (!this.#isOn) return;
      const exit = `${this.name} exited with ${code}: ${stderr.trimEnd().split("\n").at(-1)}`;
      console.log(exit);
      assert.ok(code !== 0 && !FINAL_CODES.includes(`${code}`), `${exit}, and stays down`);
      if (lacked.length === 1) for (const need of lacked) this.#missed.add(need);
      await sleep(PAUSE_MS);
    }
  }

  #start(): Running {
    const { name, address } = this;
    const variables = [
      `CLOCK_FILE=${resolve(`${name}.clock`)}`,
      `NODE_OPTIONS=--import=${join(import.meta.dirname, "wrong-clock.ts")}`,
    ];
    const flags = [
      `--name=${name}`,
      `--data-dir=${name}`,
      `--discovery-srv=${DOMAIN}`,
      `--listen-peer-urls=https://${address}:2380`,
      `--initial-advertise-peer-urls=https://${name}.${DOMAIN}:2380`,
      `--listen-client-urls=http://${address}:2379`,
      `--advertise-client-urls=http://${address}:2379`,
      `--peer-cert-file=${pki.path(`${name}.pem`)}`,
      `--peer-key-file=${pki.path(`${name}.key`)}`,
      `--peer-trusted-ca-file=${pki.path("ca.pem")}`,
    ];
    const member = ["env", "-i", ...variables, process.execPath, MAIN, ...flags];
    return new Running(["nsenter", ...this.#enter, ...member], { timeoutMs: 4 * WAIT_MS });
  }

  #ip(words: string): void {
    execFileSync("nsenter", [...this.#enter, "ip", ...words.split(" ")]);
  }
}

function shell(script: string): void {
  execFileSync("sh", ["-ec", script]);
}

/** Each machine waits longest for something else. */
async function bootAll(machines: readonly Machine[], clockShiftMs: number): Promise<void> {
  const first = random.between(0, NEEDS.length);
  const lastOf = (at: number): Need => NEEDS[(first + at) % NEEDS.length] ?? "address";
  await Promise.all(machines.map((machine, at) => machine.boot(lastOf(at), clockShiftMs)));
}

writeFileSync("resolv.conf", `nameserver ${NAME_SERVER}\n`);
shell(`mount --bind resolv.conf /etc/resolv.conf
  ip link set lo up
  ip link add switch up type bridge
  ip address add ${NAME_SERVER}/24 dev switch`);
const machines = [1, 2, 3].map((number) => new Machine(number));
await serveNames((from) => machines.find(({ address }) => address === from)?.onLookup() === true);
for (const machine of machines) await machine.connect();

await bootAll(machines, -DECADE_MS);
for (const machine of machines) await machine.ask("put", { key: btoa(machine.name) });
for (const machine of machines) await machine.cutPower();
console.log("the cluster has formed, and has lost its power");

await bootAll(machines, DECADE_MS);
for (const machine of machines)
  assert.match(await machine.ask("range", { key: btoa("m"), range_end: btoa("n") }), /"count":"3"/);
process.exit(0);
