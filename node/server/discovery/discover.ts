/** Finds the members of a new cluster. Loaded only for the first start of a member with `--discovery…` flags. */
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import type { Config } from "../../base/config/config.ts";
import { memberId } from "../../replica/storage/member-ids.ts";
import { parseInitialCluster } from "../../base/config/initial-cluster.ts";
import { systemDns, findByDns } from "./dns.ts";
import { ClusterRegistry, joinRegistry, type Registry, UrlRegistry } from "./registry.ts";
import type { Discovery } from "../../base/config/discovery.ts";

/** Returns the configuration with the members that were found, as if flags had named them. */
export async function discover(
  config: Config,
  discovery: Discovery,
  logger: Logger,
): Promise<Config> {
  switch (discovery.kind) {
    case "dns": {
      const found = await findByDns(config, discovery, systemDns);
      logger.info(
        { domain: discovery.domain, members: [...found.members.values()] },
        "discovered members",
      );
      return { ...config, initialCluster: found.members, advertisePeerUrls: found.own };
    }
    case "cluster":
      return await discoverByRegistry(
        config,
        new ClusterRegistry(discovery),
        discovery.token,
        logger,
      );
    case "url":
      return await discoverByRegistry(
        config,
        new UrlRegistry(discovery.url),
        discovery.url,
        logger,
      );
  }
}

/**
 * Registers this member with a discovery service, the registry, and waits until all members have. `token` identifies the new
 * cluster, and takes the place of `--initial-cluster-token`.
 */
async function discoverByRegistry(
  config: Config,
  registry: Registry,
  token: string,
  logger: Logger,
): Promise<Config> {
  const { name, advertisePeerUrls: urls } = config;
  const id = memberId(urls, token, null).toString(16);
  const ownEntry = { id, value: urls.map((url) => `${name}=${url}`).join(",") };
  try {
    const registered = await joinRegistry(registry, ownEntry, logger);
    const initialCluster = parseInitialCluster("--discovery", registered.join(","));
    if (initialCluster.size !== registered.length) {
      throw new QuorateError(
        "configuration",
        `--discovery: two members have the same name (${registered.join(",")}): give each a --name of its own`,
      );
    }
    logger.info({ members: registered }, "discovered members");
    return { ...config, initialCluster, initialClusterToken: token };
  } finally {
    await registry.close();
  }
}
