import { isIP } from 'node:net';
import { isLoopback } from '../../base/index.ts';
import { explainUnusableCertificate } from '../../io/tls/index.ts';
import type { EndpointUrl } from '../../server/daemon/config/index.ts';
import type { RecordedMember } from '../../server/daemon/index.ts';
import type { Translation } from './translation.ts';

/**
 * Returns the peer URL with which a member starts, although its `--initial-` flags may be missing or
 * outdated. The running node corrects the choice from the member list.
 */
export function chooseOwnUrl(
  t: Translation,
  listen: EndpointUrl,
  advertised: EndpointUrl | undefined,
  recorded: RecordedMember | undefined,
): EndpointUrl {
  if (recorded === undefined) return advertised ?? listen;
  if (advertised === undefined && !recorded.hasPeers && !mayServe(listen, recorded.address))
    return listen;
  const listed = recorded.listedAddresses.map((address) => ({ ...listen, address }));
  const current = { ...listen, address: recorded.address };
  const preferred = advertised ?? current;
  const candidates = [preferred, ...listed, current];
  const usable = candidates.filter((url) => suitsCertificate(t, url));
  return usable.find(({ address }) => mayServe(listen, address)) ?? usable[0] ?? preferred;
}

/** Returns false if only a NAT could lead from `address` to the port. */
function mayServe(listen: EndpointUrl, address: string): boolean {
  const [bound, dialled] = [split(listen.address), split(address)];
  if (bound.port !== dialled.port) return false;
  if (bound.host === dialled.host || /^(0\.0\.0\.0|::)?$/.test(bound.host)) return true;
  return isIP(dialled.host) === 0 && isLoopback(dialled.host) === isLoopback(bound.host);
}

function split(address: string): { host: string; port: string } {
  const at = address.lastIndexOf(':');
  return { host: address.slice(0, at).replace(/[[\]]/g, ''), port: address.slice(at + 1) };
}

function suitsCertificate(t: Translation, { address, usesTls }: EndpointUrl): boolean {
  const [certFile, keyFile] = [t.flagValue('peer-cert-file'), t.flagValue('peer-key-file')];
  if (!usesTls || !certFile || !keyFile) return true;
  return explainUnusableCertificate({ certFile, keyFile }, address, Date.now()) === null;
}
