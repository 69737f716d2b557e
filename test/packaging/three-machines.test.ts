// @needs root, systemd, prometheus
/**
 * Runs the commands of docs/three-machines.md in one shell, with checks between them. machines.sh provides the machines, and
 * takes the place of SSH and systemd.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { codeBlocks, sectionOf } from "../support/markdown.ts";
import { succeed, tool } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
const PAGE = read("docs/three-machines.md");
const BACKUPS = "/var/lib/quorate-backups";
const DAY_SECONDS = 86_400;

function blocksOf(heading: string): string[] {
  return codeBlocks(sectionOf(PAGE, heading)).map(({ code }) => code);
}

const [ADDRESSES] = codeBlocks(PAGE);
const [ISSUE = ""] = blocksOf("Issue certificates");
const [DELETE_OLD = "", DISTRIBUTE = ""] = blocksOf("Renew the certificates");
const [SCRAPE_JOB = ""] = blocksOf("Scrape the metrics");

/** The commands of each step, in order. A step's output is kept under its name. */
const STEPS = {
  setup: [
    ADDRESSES?.code ?? "",
    ...blocksOf("Install the program"),
    // As if eleven months had passed by the time of the renewal.
    ISSUE.replace("-days 365 ", "-days 30 "),
    ...blocksOf("Start the members"),
    "quorate ctl member list",
  ],
  // The page recommends authentication, so all that follows must work with it.
  authentication: [
    "quorate ctl user add root --no-password",
    "quorate ctl user grant-role root root",
    "quorate ctl auth enable",
  ],
  backup: [
    `ssh root@$BACKUP 'mkdir ${BACKUPS}; touch ${BACKUPS}/2020-01-{01..14}T000000Z.db'`,
    ...blocksOf("Back up every night"),
    `ssh root@$BACKUP ls ${BACKUPS}`,
  ],
  failedBackup: [
    "ssh root@$BACKUP mv /etc/quorate/root.key /etc/quorate/away",
    "if ssh root@$BACKUP systemctl start quorate-backup; then echo succeeded; fi",
    "ssh root@$BACKUP mv /etc/quorate/away /etc/quorate/root.key",
    `ssh root@$BACKUP ls ${BACKUPS}`,
  ],
  mistake: ["quorate ctl put greeting spoiled -w json"],
  restore: blocksOf("Restore a backup"),
  restored: [
    "for host in $A $B $C; do",
    "  ETCDCTL_ENDPOINTS=https://$host:2379 quorate ctl get greeting -w json",
    "done",
  ],
  previousData: [
    "for host in $A $B $C; do ssh root@$host ls -d /var/lib/quorate.$NOW/member; done",
  ],
  renewal: [DELETE_OLD, ISSUE, DISTRIBUTE],
  renewedBackup: [
    "ssh root@$BACKUP cat /etc/quorate/root.pem | cmp - pki/root.pem",
    "ssh root@$BACKUP systemctl start quorate-backup",
    `ssh root@$BACKUP ls ${BACKUPS}`,
  ],
  scrape: [
    '"$PROMETHEUS" --config.file=prometheus.yaml --web.listen-address=127.0.0.1:9090 >&2 &',
    "query() { curl -s 127.0.0.1:9090/api/v1/query -d query=$1; }",
    `until query 'count(up)' | grep -q '"3"'; do sleep 1; done`,
    "query etcd_server_has_leader",
  ],
} as const;

function revisionOf(response: string): number {
  return (JSON.parse(response) as { header: { revision: number } }).header.revision;
}

describe("the manual's page for three machines", () => {
  const cwd = mkdtempSync(join(tmpdir(), "three-machines-"));
  const linesOf = (step: keyof typeof STEPS): string[] =>
    readFileSync(join(cwd, `${step}.out`), "utf8")
      .trimEnd()
      .split("\n");

  before(async () => {
    // The build may need npm's registry, which the machines cannot reach.
    assert.match(sectionOf(read("docs/running.md"), "Install"), /^npm run tarball /m);
    await succeed(["npm", "--prefix", ROOT, "run", "tarball", "--", `--output=${cwd}/release`]);
    writeFileSync(join(cwd, "prometheus.yaml"), `global: { scrape_interval: 5s }\n${SCRAPE_JOB}`);

    const steps = Object.entries(STEPS).map(
      ([name, commands]) => `{\n${commands.join("\n")}\n} >${name}.out`,
    );
    const script = ['source "$0"', ...steps].join("\n");
    const apart = ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"];
    await succeed([...apart, "bash", "-ec", script, join(import.meta.dirname, "machines.sh")], {
      cwd,
      timeoutMs: 480_000,
      env: {
        PATH: `${ROOT}/node/bin:${process.env["PATH"]}`,
        PROMETHEUS: tool("prometheus"),
        ETCDCTL_COMMAND_TIMEOUT: "60s",
        ETCDCTL_DIAL_TIMEOUT: "60s",
      },
    });
  });
  after(() => rmSync(cwd, { recursive: true }));

  it("has no block that this test leaves out", () => {
    const typed: readonly string[] = [...Object.values(STEPS).flat(), SCRAPE_JOB];
    assert.deepEqual(
      codeBlocks(PAGE).filter(({ code }) => !typed.includes(code)),
      [],
    );
  });

  it("starts three members with TLS", () => {
    const members = linesOf("setup").flatMap(
      (line) => line.match(/(?<=started, )\w, https:\S+(?=,)/) ?? [],
    );
    assert.deepEqual(members.toSorted(), [
      "a, https://10.0.0.1:2380",
      "b, https://10.0.0.2:2380",
      "c, https://10.0.0.3:2380",
    ]);
  });

  it("keeps the newest 14 backups, and deletes none if a backup fails", () => {
    const files = linesOf("backup");
    assert.equal(files.length, 14);
    assert.equal(files[0], "2020-01-02T000000Z.db");
    assert.doesNotMatch(files[13] ?? "", /^2020/);
    assert.deepEqual(linesOf("failedBackup"), files);
  });

  it("restores every member to one higher revision, and keeps the previous data", () => {
    assert.deepEqual(linesOf("restore").slice(-2), ["greeting", "hello"]);
    const responses = linesOf("restored");
    assert.equal(responses.filter((each) => each.includes(btoa("hello"))).length, 3);
    const [revision = 0, ...others] = responses.map(revisionOf);
    assert.deepEqual(others, [revision, revision]);
    assert.ok(revision > revisionOf(linesOf("mistake").join("")));
    assert.equal(linesOf("previousData").length, 3);
  });

  it("renews the certificates, and shows that each member uses its new one", () => {
    const expiries = linesOf("renewal").map((line) => {
      const [, use, seconds] = /use="(.+)"\} (\S+)/.exec(line) ?? assert.fail(line);
      return `${use} ${Math.round(Number(seconds) / DAY_SECONDS)}`;
    });
    const ofMember = ["cert-file 365", "peer-cert-file 365"];
    assert.deepEqual(expiries, [...ofMember, ...ofMember, ...ofMember]);
    assert.equal(linesOf("renewedBackup")[0], "2020-01-03T000000Z.db");
  });

  it("has Prometheus scrape every member", () => {
    const instances = linesOf("scrape")
      .join("")
      .match(/(?<="instance":")[^"]+/g);
    assert.deepEqual(instances?.toSorted(), ["10.0.0.1:2379", "10.0.0.2:2379", "10.0.0.3:2379"]);
  });
});
