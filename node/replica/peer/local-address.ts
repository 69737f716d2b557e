/** The feature gate SetMemberLocalAddr: a member connects to its peers from the address that it advertises. */
import { createSocket } from "node:dgram";
import { BlockList, isIP } from "node:net";
import type { Logger } from "../../../src/base/ports.ts";
import { dialHost, hostUrl, withoutZone } from "../../../src/base/urls.ts";
import { addressesOf } from "../../../src/client/lookups.ts";
import type { Locate } from "../../../src/client/resolver.ts";
import type { Config } from "../../base/config/config.ts";

const GATE = "SetMemberLocalAddr";

/**
 * Returns the function that resolves a peer's addresses, and chooses the local address from which to connect. If the member
 * cannot use its advertised address, as behind NAT or for a peer of the other IP version, the system chooses one. etcd fails to
 * connect in that case, and can lose a quorum that it would have without the gate.
 */
export function peerLocator(
  { featureGates, advertisePeerUrls: urls }: Pick<Config, "featureGates" | "advertisePeerUrls">,
  logger: Logger,
): Locate {
  if (featureGates.get(GATE) !== true) return addressesOf;
  // etcd sorts the URLs too.
  const hosts = urls.toSorted().map((url) => dialHost(hostUrl(url).hostname));
  const localAddress = hosts.find(isNonLoopbackIp);
  if (localAddress === undefined) {
    logger.warn({ urls }, `${GATE} has no effect: advertise an IP address that is not loopback`);
    return addressesOf;
  }
  let wasPresent = true;
  return async (host) => {
    const peerAddresses = await addressesOf(host);
    // Check each time whether this machine has the advertised address, since it may get the address later.
    const isPresent = await canBind(localAddress);
    if (wasPresent && !isPresent) {
      const message = `${GATE} has no effect while this machine lacks the advertised address`;
      logger.warn({ address: localAddress }, message);
    }
    wasPresent = isPresent;
    if (!isPresent) return peerAddresses;
    const sameFamily = peerAddresses.filter(({ family }) => family === isIP(localAddress));
    if (sameFamily.length === 0) return peerAddresses;
    return sameFamily.map(({ address }) => ({ address, localAddress }));
  };
}

/** Whether the host is an IP address, and is neither loopback nor unspecified (`0.0.0.0` or `::`). */
function isNonLoopbackIp(host: string): boolean {
  const excluded = new BlockList();
  excluded.addSubnet("127.0.0.0", 8);
  excluded.addAddress("0.0.0.0");
  excluded.addRange("::", "::1", "ipv6");
  const family = isIP(host);
  return family !== 0 && !excluded.check(withoutZone(host), family === 4 ? "ipv4" : "ipv6");
}

function canBind(address: string): Promise<boolean> {
  const socket = createSocket(isIP(address) === 4 ? "udp4" : "udp6");
  return new Promise((resolve) => {
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind(0, address, () => socket.close(() => resolve(true)));
  });
}
