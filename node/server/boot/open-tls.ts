/**
 * Loads a member's certificates when it starts, and stops the start if they cannot work. That is judged by their flaws, each of
 * which is a reason why the other end of a connection would reject them. A flaw's `fails` says which connections it breaks:
 * - "all": every connection.
 * - "verified": those whose other end verifies certificates as this member does.
 * - "dated": the same ones, but only because of a certificate's dates.
 * - "sameTrust": those whose other end trusts only this member's CAs.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { hostUrl, parseHostUrl } from "../../../src/base/urls.ts";
import type { Members } from "../../../src/state-machine/members.ts";
import { TooEarlyError } from "../../replica/storage/too-early.ts";
import type { Config } from "../../base/config/config.ts";
import { isSecure } from "../../base/config/urls.ts";
import { DEFAULT_PEER_URL } from "../../base/config/flags.ts";
import { DataDir } from "../../replica/storage/data-dir.ts";
import { Credentials, type MemberTls } from "../../base/tls/credentials.ts";
import { withOwnCertificate } from "../../base/tls/self-signed.ts";
import type { TlsSettings } from "../../base/config/tls.ts";

/** Loads the certificates for clients and for peers. Rejects with a "configuration" error that names the file and the reason. */
export async function openTls(config: Config, logger: Logger): Promise<MemberTls> {
  const open = async (settings: TlsSettings): Promise<Credentials> =>
    await Credentials.open(
      await withOwnCertificate(settings, config.dataDir, logger, new Date()),
      logger,
    );
  if (config.clientTls.selfSigned !== null || config.peerTls.selfSigned !== null) {
    // --auto-tls writes into the data directory, so check first that it belongs to this program.
    const dataDir = new DataDir(config.dataDir, config.walDir);
    if (!dataDir.hasMember) dataDir.checkForeign();
    dataDir.prepare(logger);
  }
  const client = await open(config.clientTls).catch(async (error: unknown) => {
    const { listenClientUrls, listenClientHttpUrls, listenMetricsUrls } = config;
    if ([...listenClientUrls, ...listenClientHttpUrls, ...listenMetricsUrls].some(isSecure))
      throw error;
    // No client URL uses TLS. etcd would not read the files then, so the member starts without them.
    logger.warn(
      { reason: QuorateError.from(error).message },
      "ignoring TLS files that no URL uses",
    );
    const noFiles = { pair: null, clientPair: null, trusted: null, revocations: null };
    return await open({ ...config.clientTls, ...noFiles, selfSigned: null });
  });
  const clientUrls = [...config.listenClientUrls, ...config.listenClientHttpUrls];
  const flaw = client.flaws.find(({ fails }) => fails === "all");
  if (flaw !== undefined && clientUrls.every(isSecure) && !config.clientTls.allowPlaintext) {
    client.close();
    throw new QuorateError("configuration", `no client could connect: ${flaw.message}`);
  }
  client.advertisedHosts = config.advertiseClientUrls
    .flatMap((url) => parseHostUrl(url) ?? [])
    .filter((url) => url.protocol === "https:")
    .map(({ hostname }) => hostname);
  const peer = await open(config.peerTls);
  return {
    client,
    peer,
    close: () => {
      client.close();
      peer.close();
    },
  };
}

/**
 * Throws a `TooEarlyError` if the member needs other members for a quorum, but its certificates would keep it from
 * connecting with them. After this call, a reloaded certificate must also be valid for the member's peer URL.
 */
export function requirePeerCertificates(
  peer: Credentials,
  { advertisePeerUrls }: Config,
  id: bigint,
  members: () => Members,
): void {
  const usesTls = (url: string): boolean => isSecure(hostUrl(url));
  const otherVoterUrls = (): string[] =>
    members()
      .list()
      .flatMap((each) => (each.id === id || each.isLearner ? [] : each.peerUrls.slice(0, 1)));
  // The URLs for which this member's certificate must be valid. There are none if the member is the only voter, or if one of its
  // URLs does not use TLS.
  const ownUrls = (): string[] => {
    const stored = members().get(id);
    if (stored !== null && otherVoterUrls().length === 0) return [];
    // A member that has moved, or has only just joined, is reached at the URLs of its flags.
    const advertised = advertisePeerUrls.filter((url) => url !== DEFAULT_PEER_URL);
    const urls = [...(stored?.peerUrls ?? []), ...advertised];
    return urls.every(usesTls) ? urls : [];
  };
  // From now on, the checks for flaws include these host names, also after a reload.
  peer.hosts = () => ownUrls().map((url) => hostUrl(url).hostname);
  const servesPeersWithTls = ownUrls().length > 0;
  const otherUrls = otherVoterUrls();
  // A member that knows no other voter yet assumes that its peers use TLS if it does.
  const peersUseTls = otherUrls.length > 0 ? otherUrls.every(usesTls) : servesPeersWithTls;
  // A flaw in the client certificate is harmless if the peers never ask for one, which this member cannot know. So it gets the
  // benefit of the doubt if it has worked with them before. It has if its client URLs are in the member list.
  const hasWorkedBefore = (members().get(id)?.clientUrls.length ?? 0) > 0;
  // A member is the server for the peers that connect to it, and a client of the other voters.
  const mustWorkAs = { server: servesPeersWithTls, client: peersUseTls && !hasWorkedBefore };
  // Two kinds of flaws do not stop the start. A reload or a corrected clock ends a flaw in the dates ("dated"), and the peers may
  // trust a CA that this member does not ("sameTrust").
  const flaw = peer.flaws.find(
    ({ role, fails }) => mustWorkAs[role] && (fails === "all" || fails === "verified"),
  );
  if (flaw !== undefined) throw new TooEarlyError(`members could not connect: ${flaw.message}`);
}
