import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { Duplex } from "node:stream";
import { afterEach, beforeEach, describe, it } from "node:test";
import type { QuorateTask } from "../../../../operator/api/gen/types.ts";
import { archiveSelector } from "../../../../operator/backup/jobs/archive.ts";
import type { KubeObject } from "../../../../operator/kube/api.ts";
import { POD, QUORATE_TASK } from "../../../../operator/kube/resources.ts";
import { NAMESPACE, Stage } from "./stage.ts";

/** As old as the status may be. */
const STORED = {
  restorableFrom: "2026-04-27T03:00:00Z",
  restorableTo: "2026-05-04T03:01:01Z",
  revision: 80,
};
const LIVE = {
  ...STORED,
  restorableTo: "2026-05-04T03:01:58Z",
  revision: 93,
  index: 200,
  lagSeconds: 2.5,
  gaps: [{ from: "2026-04-29T10:00:00Z", to: "2026-04-29T11:00:00Z" }],
  provedAt: "2026-05-04T00:12:00Z",
  problem: null,
};

describe("kubectl quorate archive", () => {
  let stage: Stage;
  const server = createServer((request, response) =>
    response.writeHead(request.url === "/status" ? 200 : 404).end(JSON.stringify(LIVE)),
  );
  beforeEach(async () => {
    stage = new Stage();
    await stage.addCluster("kv", { archive: { storeRef: { name: "s3" } } }, { archive: STORED });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
  });
  afterEach(() => void server.close());

  const startPod = async (): Promise<void> => {
    const metadata = { name: "kv-archive-1", namespace: NAMESPACE, labels: archiveSelector("kv") };
    await stage.admin.create(POD, { apiVersion: "v1", kind: "Pod", metadata } as KubeObject);
    stage.fake.setStatus(POD, { namespace: NAMESPACE, name: "kv-archive-1" }, { phase: "Running" });
    const { port } = server.address() as AddressInfo;
    // A forwarded port is a stream, but no socket.
    stage.fake.servers.set("kv-archive-1:8080", () => {
      const socket = connect(port, "127.0.0.1");
      return Duplex.from({ readable: socket, writable: socket });
    });
  };

  it("asks the archive itself, whose times are as of now", async () => {
    await startPod();
    assert.equal(
      await stage.run("archive", "kv"),
      "restorable 2026-04-27T03:00:00Z to 2026-05-04T03:01:58Z (3s ago), revision 93, proved 2026-05-04T00:12:00Z\n" +
        "not restorable 2026-04-29T10:00:00Z to 2026-04-29T11:00:00Z\n",
    );
    assert.deepEqual(stage.noted, []);
  });

  it("shows the cluster's status if the archive does not answer, and why", async () => {
    assert.match(await stage.run("archive", "kv"), /to 2026-05-04T03:01:01Z \(60s ago\).* never/);
    assert.match(stage.noted.join("\n"), /may be up to a minute old, .*: its pod is not running/);
  });

  it("does not wait for an archive that is silent", async () => {
    await startPod();
    stage.fake.servers.set("kv-archive-1:8080", () => new Duplex({ read() {}, write() {} }));
    assert.match(await stage.run("archive", "kv", "--timeout=1"), /to 2026-05-04T03:01:01Z/);
    assert.match(stage.noted.join("\n"), /could not be reached/);
  });

  it("shows what is wrong", async () => {
    const conditions = [
      { type: "ArchiveReady", status: "False", reason: "StoreFails", message: "no such bucket" },
    ];
    await stage.addCluster("new", { archive: { storeRef: { name: "s3" } } }, { conditions });
    const text = await stage.run("archive", "new");
    assert.equal(text, "nothing to restore yet\nStoreFails: no such bucket\n");
  });

  it("says that a cluster has no archive", async () => {
    await stage.addCluster("plain");
    for (const words of [["archive"], ["restore", "--revision=3", "--acknowledge-data-loss"]])
      await assert.rejects(stage.run(...words, "plain"), /plain has no archive: add spec.archive/);
  });
});

describe("kubectl quorate restore from the archive", () => {
  const restored = async (...flags: string[]): Promise<unknown> => {
    const stage = new Stage();
    const archive = { pvc: { claimName: "disk" }, path: "all", interval: "5s" };
    await stage.addCluster("kv", { archive });
    const name = await stage.run("restore", "kv", ...flags, "--acknowledge-data-loss", "--no-wait");
    const ref = { namespace: NAMESPACE, name: name.trim() };
    return (await stage.admin.get<QuorateTask>(QUORATE_TASK, ref))?.spec.restore?.from;
  };
  const place = { pvc: { claimName: "disk" }, path: "all" };

  it("is a task with the place of the cluster's archive and the moment", async () => {
    assert.deepEqual(await restored("--at=2026-05-04 05:00:01+02:00"), {
      archive: { ...place, at: { time: "2026-05-04T03:00:01.000Z" } },
    });
    assert.deepEqual(await restored("--revision=88120331"), {
      archive: { ...place, at: { revision: 88_120_331 } },
    });
  });

  it("takes one moment, and times only with their zone", async () => {
    await assert.rejects(restored(), /specify one restore point/);
    await assert.rejects(restored("--backup=b", "--revision=1"), /specify one restore point/);
    await assert.rejects(restored("--at=2026-05-04 05:00:01"), /has no time zone/);
  });
});
