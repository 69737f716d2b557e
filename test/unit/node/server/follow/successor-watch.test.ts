/** A leader that asks the other cluster for its role, over a real socket. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import type { ReadWaiter } from "../../../../../node/replica/consensus/linearizable-reads.ts";
import { roleOf } from "../../../../../node/server/follow/role.ts";
import { SuccessorWatch } from "../../../../../node/server/follow/successor-watch.ts";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import { storedFollow } from "../../../../../src/api/gen/command.ts";
import { encodeFollowRoleResponse } from "../../../../../src/api/gen/follow.ts";
import { Follow } from "../../../../../src/api/gen/methods.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { defaultLimits } from "../../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../../src/grpc/server.ts";
import type { Method } from "../../../../../src/grpc/service.ts";
import { until } from "../../../../support/tools.ts";
import { fakeContext } from "../../../../support/fake-context.ts";

const [EAST, WEST] = [1n, 2n];

it("a leader that is still applying its log does not freeze its cluster for a switch that was reversed", async (test) => {
  const west = roleOf(WEST, storedFollow({ clusterId: EAST, index: 50, endedIndex: 20 }), false);
  const role: Method = {
    kind: "unary",
    handle: (call) => call.reply(encodeFollowRoleResponse(west)),
    onCancel: null,
  };
  const server = new GrpcServer({
    router: new Map([[Follow.role.path, role]]),
    http: null,
    limits: defaultLimits,
    observer: null,
    onError: assert.ifError,
  });
  const { port } = await server.listen({ host: "127.0.0.1", port: 0 }, null);
  test.after(() => server.close());

  const following = { isActive: false, record: storedFollow() };
  let proposals = 0;
  const watch = new SuccessorWatch(
    fakeContext({
      config: loadConfig([`--follow-endpoints=http://127.0.0.1:${port}`], {}),
      identity: { clusterId: EAST },
      logger: silentLogger,
      stats: new MemberStats(),
      machine: { following, alarms: { isFrozen: false }, members: { list: () => [] } },
      requestIds: { prefix: 1, next: () => 1 },
      isLeader: () => true,
      loop: {
        propose: () => proposals++,
        linearize: (waiter: ReadWaiter) => {
          following.record = storedFollow({ clusterId: WEST, index: 20, endedIndex: 53 });
          waiter.onReadable();
        },
      },
    }),
  );
  test.after(() => watch.stop());
  watch.update();
  await until("the leader has decided", 60_000, () => proposals > 0 || watch.doubt !== null);
  assert.deepEqual([proposals, watch.doubt?.kind], [0, "writes"]);
});
