import { unmapIpv4Address } from '../../../../base/index.ts';
import { isAccessName } from '../../../../protocol/index.ts';
import type { ConnectionReport } from '../../../../protocol/native/index.ts';
import type { ClientConnection } from './client-connection.ts';

/** An open client connection on a listener, in any protocol or state. */
export type OpenConnection = {
  readonly report: ConnectionReport;
  /** `null` until the client has identified itself. */
  readonly client: ClientConnection | null;
  /**
   * Closes the connection immediately. No reason is sent, because a client that is not reading
   * would never receive it.
   */
  readonly destroy: () => void;
};

/** A listener that can enumerate its client connections. */
export type ClientPort = { readonly listOpenConnections: () => Iterable<OpenConnection> };

const listOtherConnections = (
  requester: ClientConnection,
  ports: Iterable<ClientPort>,
): OpenConnection[] =>
  [...ports].flatMap((port) =>
    [...port.listOpenConnections()].filter(({ client }) => client !== requester),
  );

export const listConnectionReports = (
  requester: ClientConnection,
  ports: Iterable<ClientPort>,
): ConnectionReport[] => listOtherConnections(requester, ports).map(({ report }) => report);

/**
 * Closes the connections from `address`, or only the one from `port` if given, and returns their
 * reports. The requester's own connection is never closed.
 */
export function disconnect(
  requester: ClientConnection,
  ports: Iterable<ClientPort>,
  address: string,
  port: number | null,
): ConnectionReport[] {
  const from = unmapIpv4Address(address);
  const matching = listOtherConnections(requester, ports).filter(
    ({ report }) => report.address === from && (port === null || report.port === port),
  );
  for (const { destroy } of matching) destroy();
  return matching.map(({ report }) => report);
}

/** Closes the connections of an account, and returns their reports. */
export function disconnectAccount(
  ports: Iterable<ClientPort>,
  name: string,
  isOnlyRevoked = false,
): ConnectionReport[] {
  // Operators, anonymous clients and nodes have names that no account can have.
  if (!isAccessName(name)) return [];
  const matching = [...ports].flatMap((port) =>
    [...port.listOpenConnections()].filter(
      ({ client, report }) =>
        report.name === name &&
        (!isOnlyRevoked || client?.getRefusal('inspect')?.code === 'ERR_ACCESS_DENIED'),
    ),
  );
  for (const { destroy } of matching) destroy();
  return matching.map(({ report }) => report);
}
