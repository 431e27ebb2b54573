// Finds out whether the members of an epoch still run, before an operator's command replaces it.
import { connect as dial } from 'node:net';
import { ClusterError, errorMessage } from '../../base/index.ts';
import { connectFor } from '../../client/connect/routed/index.ts';
import type { TlsFiles, TlsTexts } from '../../io/interfaces/index.ts';
import { getAddressHost, getAddressPort, stripHostBrackets } from '../../io/system/index.ts';

/**
 * The result of probing another member's address. `responderDescription` is `null` if nothing there
 * could belong to the old epoch.
 */
export type MemberProbe = {
  readonly nodeId: string;
  readonly address: string;
  readonly responderDescription: string | null;
};

export type ProbeCredentials = {
  readonly secret: string;
  /** `null` for plain TCP. */
  readonly tls: TlsFiles | (() => TlsTexts) | null;
};

const probeTimeoutMs = 3000;

export const probeMembers = (
  members: readonly Pick<MemberProbe, 'nodeId' | 'address'>[],
  clusterName: string,
  credentials: ProbeCredentials,
): Promise<MemberProbe[]> =>
  Promise.all(
    members.map(async (member) => ({
      ...member,
      responderDescription: await probeMember(member.address, clusterName, credentials),
    })),
  );

export const isRunning = (probe: MemberProbe): boolean => probe.responderDescription !== null;

export const describeRunning = (running: readonly MemberProbe[]): string =>
  running
    .map(({ address, responderDescription }) => `${address} (${responderDescription})`)
    .join(', ');

/**
 * Describes what responds at `address`, or returns `null` if it is certainly not a member. Anything
 * unidentified counts as a member.
 */
async function probeMember(
  address: string,
  clusterName: string,
  credentials: ProbeCredentials,
): Promise<string | null> {
  if (!(await isListening(address))) return null;
  try {
    const { nodeId, belongs } = await queryMember(address, clusterName, credentials, (client) =>
      client.admin.home(),
    );
    return belongs ? `${nodeId} of cluster "${clusterName}"` : null;
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'ERR_WRONG_CLUSTER') return null;
    return errorMessage(error);
  }
}

/** Returns true only if the node says so. The read gives it time to elect a leader, or to notice its loss. */
export const isWithoutLeader = (
  address: string,
  clusterName: string,
  credentials: ProbeCredentials,
): Promise<boolean> =>
  queryMember(address, clusterName, credentials, (client) =>
    client.revision().then(
      () => false,
      async () => (await client.admin.status()).leader === null,
    ),
  ).catch(() => false);

async function queryMember<T>(
  address: string,
  clusterName: string,
  { secret, tls }: ProbeCredentials,
  query: (client: Awaited<ReturnType<typeof connectFor>>) => Promise<T>,
): Promise<T> {
  const client = await connectFor('operator', {
    addresses: [address],
    onlyThese: true,
    clusterName,
    secret,
    // With etcd's authentication, only a node may ask these questions without credentials.
    client: 'doozerd',
    sessionLengthMs: null,
    openTimeoutMs: probeTimeoutMs,
    requestTimeoutMs: probeTimeoutMs,
    tls: tls ?? false,
  });
  return query(client).finally(() => client.close());
}

/** Returns true if the address accepts TCP connections. */
function isListening(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const host = stripHostBrackets(getAddressHost(address));
    const socket = dial({ host, port: getAddressPort(address), timeout: probeTimeoutMs });
    const end = (open: boolean) => {
      socket.destroy();
      resolve(open);
    };
    socket.on('connect', () => end(true));
    socket.on('timeout', () => end(false));
    socket.on('error', () => end(false));
  });
}
