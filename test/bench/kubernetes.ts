/** The processor time that a kube-apiserver's requests cost its store. */
import { ControlPlane } from "../support/control-plane.ts";
import { processorSeconds } from "../support/usage.ts";

const OBJECTS = 1_500;
const PARALLEL = 16;
const PATH = "/api/v1/namespaces/default/configmaps";

/** The requests that the rows of the table name, each for every object. */
const REQUESTS: Readonly<Record<string, (plane: ControlPlane, at: number) => Promise<unknown>>> = {
  create: async (plane, at) => await expect(plane, "POST", PATH, at, 201),
  // Without a resource version, the API server reads from the store, not from its cache.
  get: async (plane, at) => await expect(plane, "GET", `${PATH}/c-${at}`, null, 200),
  update: async (plane, at) => await expect(plane, "PUT", `${PATH}/c-${at}`, at, 200),
  delete: async (plane, at) => await expect(plane, "DELETE", `${PATH}/c-${at}`, null, 200),
};

async function expect(
  plane: ControlPlane,
  method: string,
  path: string,
  body: number | null,
  status: number,
): Promise<void> {
  const answer = await plane.call(
    method,
    path,
    body === null ? undefined : configMap(body, method),
  );
  if (answer.status !== status)
    throw new Error(`${method} ${path}: ${answer.status} ${JSON.stringify(answer.body)}`);
}

function configMap(at: number, method: string): object {
  const name = `c-${at}`;
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name },
    data: { text: `${method} ${"x".repeat(1000)}` },
  };
}

/** Microseconds of the store's processor time for each request, by its name. `pids` are the store's processes. */
export async function requestCosts(
  endpoints: readonly string[],
  pids: readonly number[],
): Promise<ReadonlyMap<string, number>> {
  const plane = await ControlPlane.start(endpoints, { controllers: false });
  try {
    const costs = new Map<string, number>();
    for (const [name, request] of Object.entries(REQUESTS)) {
      const before = processorSeconds(pids);
      let next = 0;
      const work = async (): Promise<void> => {
        for (let at = next++; at < OBJECTS; at = next++) await request(plane, at);
      };
      await Promise.all(Array.from({ length: PARALLEL }, work));
      costs.set(name, ((processorSeconds(pids) - before) * 1e6) / OBJECTS);
    }
    return costs;
  } finally {
    await plane.stop();
  }
}
