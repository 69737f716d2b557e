/**
 * Gives each member an address and a link of its own, whose faults the kernel causes. The calling process must be root, in a
 * network namespace and a mount namespace of its own.
 */
import { execFileSync } from "node:child_process";
import type { Member } from "./cluster.ts";
import { type Bout, boutOf } from "./faults.ts";

const BRIDGE = "members";
/** What passes a slow link. Packets that wait longer than this in its queue are dropped. */
const SLOW_LINK = "rate 300kbit burst 3000 latency 100ms";

function execute(line: string): void {
  const [program = "", ...words] = line.split(" ");
  execFileSync(program, words, { stdio: ["ignore", "ignore", "pipe"] });
}

/** For `ClusterOptions`. */
export function hostOf(at: number): string {
  return `10.89.0.${at + 1}`;
}

function addressOf({ peerUrl }: Member): string {
  return new URL(peerUrl).hostname;
}

/** From their next start on, the members run in this network. */
export function createNetwork(members: readonly Member[]): void {
  execute("mount -t tmpfs tmpfs /run");
  execute("ip link set lo up");
  execute(`ip link add ${BRIDGE} type bridge`);
  execute(`ip addr add 10.89.0.254/24 dev ${BRIDGE}`);
  execute(`ip link set ${BRIDGE} up`);
  for (const member of members) {
    const { name } = member;
    execute(`ip netns add ${name}`);
    execute(`ip link add ${name}-cable type veth peer name eth0 netns ${name}`);
    execute(`ip link set ${name}-cable master ${BRIDGE} up`);
    execute(`ip -n ${name} link set lo up`);
    execute(`ip -n ${name} addr add ${addressOf(member)}/24 dev eth0`);
    execute(`ip -n ${name} link set eth0 up`);
    member.command = ["ip", "netns", "exec", name, ...member.command];
  }
}

/** Drops all packets that `from` sends to `others`. */
export function cutRoutes(from: Member, others: readonly Member[]): Bout {
  const routes = (verb: string): string[] =>
    others.map((to) => `ip -n ${from.name} route ${verb} blackhole ${addressOf(to)}/32`);
  return change(routes("replace"), routes("del"));
}

/** Lets little pass of what the member sends, to its clients too. */
export function throttleLink({ name }: Member): Bout {
  const queue = (verb: string): string => `tc -n ${name} qdisc ${verb} dev eth0 root`;
  return change([`${queue("replace")} tbf ${SLOW_LINK}`], [queue("del")]);
}

function change(lines: readonly string[], undoing: readonly string[]): Bout {
  lines.forEach(execute);
  return boutOf(() => {
    for (const line of undoing) {
      try {
        execute(line);
      } catch {
        // The end of another fault has restored the link already.
      }
    }
  });
}
