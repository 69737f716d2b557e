/** The feature gate SetMemberLocalAddr: a member connects to its peers from the address that it advertises. */
import { createSocket } from "node:dgram";
import { BlockList, isIP } from "node:net";
import type { Logger } from "../../src/base/ports.ts";
import { dialHost, hostUrl, withoutZone } from "../../src/base/urls.ts";
import { addressesOf } from "../../src/client/lookups.ts";
import type { Locate } from "../../src/client/resolver.ts";
import type { Config } from "../config/config.ts";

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
  const localAddress = hosts.find(isSpecific);
  if (localAddress === undefined) {
    logger.warn({ urls }, `${GATE} has no effect: advertise an IP address that is not loopback`);
    return addressesOf;
  }
  let wasPresent = true;
  return async (host) => {
    const found = await addressesOf(host);
    // Asked each time, since the machine may get the address later.
    const isPresent = await canBind(localAddress);
    if (wasPresent && !isPresent) {
      const message = `${GATE} has no effect while this machine lacks the advertised address`;
      logger.warn({ address: localAddress }, message);
    }
    wasPresent = isPresent;
    const alike = found.filter(({ family }) => isPresent && family === isIP(localAddress));
    return alike.length === 0 ? found : alike.map(({ address }) => ({ address, localAddress }));
  };
}

/** An IP address that is neither loopback nor unspecified. */
function isSpecific(host: string): boolean {
  const unfit = new BlockList();
  unfit.addSubnet("127.0.0.0", 8);
  unfit.addAddress("0.0.0.0");
  unfit.addRange("::", "::1", "ipv6");
  const family = isIP(host);
  return family !== 0 && !unfit.check(withoutZone(host), family === 4 ? "ipv4" : "ipv6");
}

function canBind(address: string): Promise<boolean> {
  const socket = createSocket(isIP(address) === 4 ? "udp4" : "udp6");
  return new Promise((resolve) => {
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind(0, address, () => socket.close(() => resolve(true)));
  });
}
