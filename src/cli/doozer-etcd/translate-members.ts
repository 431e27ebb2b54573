import { createHash } from 'node:crypto';
import { isClusterName } from '../../client/discovery/index.ts';
import { type EndpointUrl, formatEndpointUrl } from '../../server/daemon/config/index.ts';
import type { RecordedMember } from '../../server/daemon/index.ts';
import type { EtcdDataDirectory } from './data-directory.ts';
import { chooseOwnUrl } from './own-url.ts';
import { type Translation, toGoListenUrl } from './translation.ts';

export type PeerPort = {
  /** As etcd would list it. */
  readonly url: string;
  /** The HOST:PORT that other members dial. */
  readonly address: string;
  readonly usesTls: boolean;
  readonly isSoleMember: boolean;
  /** The URL of each initial member, by address. */
  readonly seedUrls: ReadonlyMap<string, string>;
};

const wildcard = /^(0\.0\.0\.0|\[::\]):/;

/** Members that run alone often advertise a wildcard, which Go dials as the local machine. */
const toDialAddress = ({ address }: EndpointUrl): string =>
  address.toLowerCase().replace(wildcard, 'localhost:');

/** A member has one address. All nodes must choose the same one of its URLs. */
const chooseUrl = (urls: readonly EndpointUrl[]): EndpointUrl | undefined =>
  urls.toSorted((a, b) => (a.address < b.address ? -1 : 1))[0];

/** Sets the node's address, and how it finds its cluster. */
export function translateMembers(
  t: Translation,
  name: string,
  directory: EtcdDataDirectory,
  recorded: RecordedMember | undefined,
): PeerPort {
  const cluster = parseInitialCluster(t);
  const listens = t.flagUrls('listen-peer-urls', 'http://localhost:2380');
  // As in etcd, the members of a restored directory take the place of the flags.
  const restored = directory.restoredPeerUrls?.map((urls) =>
    urls.map((url) => t.parseUrl('data-dir', url)),
  );
  const advertised =
    chooseUrl(t.flagUrls('initial-advertise-peer-urls')) ?? chooseUrl(cluster.get(name) ?? []);
  const known = recorded ?? describeRestoredMember(restored);
  const listen = chooseListenUrl(t, listens, advertised?.address ?? known?.address);
  const own = chooseOwnUrl(t, listen, advertised, known);
  const address = toDialAddress(own);
  t.setOption('listen', toGoListenUrl(listen).address, 'listen-peer-urls');
  // Without a port, the node advertises the one that it has bound.
  t.setOption(
    'advertise',
    cluster.size > 1 ? address : address.replace(/:0$/, ''),
    'initial-advertise-peer-urls',
  );
  t.setOption('etcd-name', name, 'name');
  t.setOption(
    'cluster',
    toClusterName(t.flagValue('initial-cluster-token') ?? 'etcd-cluster'),
    'initial-cluster-token',
  );
  t.setOption('member-timeout', '0');

  const members = (restored ?? [...cluster.values()]).flatMap((urls) => chooseUrl(urls) ?? []);
  const state = t.validatedFlagValue(
    'initial-cluster-state',
    /^(new|existing)$/,
    'new or existing',
  );
  const isJoining = state === 'existing' && restored === undefined;
  const isSoleMember = members.length <= 1;
  if (!directory.hasDoozerData && own.usesTls !== listen.usesTls)
    throw t.unsupportedFlagError(
      'listen-peer-urls',
      'the advertised peer URL must have the same scheme',
    );
  if (!directory.hasDoozerData && restored === undefined) {
    if (cluster.size > 0 && !cluster.has(name))
      throw t.invalidFlagError('initial-cluster', `an entry for the name "${name}"`);
    if (isJoining && isSoleMember)
      throw t.unsupportedFlagError(
        'initial-cluster-state',
        '--initial-cluster names no other member to join',
      );
  }
  const addresses = isSoleMember ? [] : members.map(toDialAddress);
  if (new Set(addresses).size < addresses.length)
    throw t.invalidFlagError('initial-cluster', 'a different URL for each member');
  if (t.settings.has('seed-count') && !(isSoleMember && t.settings.has('seed')))
    throw t.unsupportedFlagError(
      'initial-cluster',
      'it lists each member, so remove DOOZERD_SEED_COUNT',
    );
  if (restored && !isSoleMember && t.settings.has('seed'))
    throw t.unsupportedFlagError(
      'data-dir',
      `DOOZERD_SEED would replace the ${members.length} members of its restored snapshot, so that each could start a cluster of its own; remove that variable`,
    );
  // As in etcd, a new member finds its reservation by its own entry in --initial-cluster.
  const listed =
    (isJoining && !directory.hasDoozerData && chooseUrl(cluster.get(name) ?? [])) || own;
  if (isJoining)
    t.setOption('join', addresses.filter((other) => other !== address).join(), 'initial-cluster');
  else t.setOption('seed', addresses.join(), restored ? 'data-dir' : 'initial-cluster');
  const seedUrls = new Map(members.map((url) => [toDialAddress(url), formatEndpointUrl(url)]));
  return {
    url: formatEndpointUrl(listed),
    address,
    usesTls: listen.usesTls,
    isSoleMember: isSoleMember && !known?.hasPeers,
    seedUrls,
  };
}

function describeRestoredMember([own = [], ...others]: readonly EndpointUrl[][] = []):
  | RecordedMember
  | undefined {
  const url = chooseUrl(own);
  if (url === undefined) return undefined;
  const address = toDialAddress(url);
  return {
    address,
    listedAddresses: others.length > 0 ? [address] : [],
    hasPeers: others.length > 0,
  };
}

function parseInitialCluster(t: Translation): Map<string, EndpointUrl[]> {
  const urlsByName = new Map<string, EndpointUrl[]>();
  for (const entry of t.flagList('initial-cluster')) {
    const [, name, url] = /^([^=]*)=(.*)$/.exec(entry) ?? [];
    if (name === undefined || url === undefined)
      throw t.invalidFlagError('initial-cluster', 'NAME=URL,...');
    urlsByName.set(name, [...(urlsByName.get(name) ?? []), t.parseUrl('initial-cluster', url)]);
  }
  return urlsByName;
}

function chooseListenUrl(
  t: Translation,
  urls: readonly EndpointUrl[],
  advertised: string | undefined,
): EndpointUrl {
  const tcp = urls.filter(({ isUnix }) => !isUnix);
  const chosen =
    tcp.find(({ address }) => address === advertised) ??
    tcp.find(({ address }) => !/^(127\.|localhost:|\[::1\])/.test(address)) ??
    tcp[0];
  if (chosen === undefined)
    throw t.unsupportedFlagError('listen-peer-urls', 'peers need an http or https URL');
  if (urls.length > 1)
    t.warn(`listening for peers only at ${formatEndpointUrl(chosen)}: a member has one address`);
  return chosen;
}

const toClusterName = (token: string): string =>
  isClusterName(token) ? token : createHash('sha256').update(token).digest('hex').slice(0, 16);
