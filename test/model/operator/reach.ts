/** Which members can connect to each other's peer URLs, with TLS or without. */
import { type Lineage, idOf } from "./consensus.ts";
import { isAt, schemeOfUrl } from "./spoken.ts";
import type { Process, World } from "./world.ts";

/** Whether a connection from one member to the other at this URL succeeds. */
export function reaches(from: Process, to: Process, url: string | undefined): boolean {
  if (url === undefined || !isAt(url, to.pod)) return false;
  const scheme = schemeOfUrl(url);
  return to.spoken.peers.has(scheme) && (scheme === "http" || from.spoken.hasCertificates);
}

/** Pairs of running members in which the first cannot connect to the second at the peer URL that it knows. */
export function parted(world: World, lineage: Lineage): string[] {
  const found: string[] = [];
  const running = world.running(lineage).flatMap(({ pod, disk }) => {
    const process = world.processes.get(pod);
    return process === undefined ? [] : [{ process, disk }];
  });
  for (const from of running)
    for (const to of running) {
      const applied = lineage.seatsAt(Math.max(from.disk.index, from.process.readAt));
      // A joining member gets the current membership before its first log entry.
      const isNew = !applied.some(({ id }) => id === idOf(from.disk));
      const seats = isNew ? lineage.seats : applied;
      const url = seats.find(({ id }) => id === idOf(to.disk))?.url;
      if (from === to || url === undefined || reaches(from.process, to.process, url)) continue;
      found.push(`${from.process.pod} does not reach ${to.process.pod} at ${url}`);
    }
  return found;
}
