import type { ConnectionReport } from '../protocol/native/index.ts';

/** A client connection, with its request rate and the address of the node that serves it. */
export type ClientConnection = ConnectionReport & {
  readonly node: string;
  readonly requestsPerSecond: number;
};

/** Connections of one program from one address, to all nodes. */
export type ClientGroup = Pick<ClientConnection, 'address' | 'protocol' | 'program' | 'name'> & {
  readonly connections: number;
  readonly requestsPerSecond: number;
  readonly waits: number;
  readonly unsentBytes: number;
  /** The age of the oldest connection. */
  readonly openMs: number;
  readonly nodes: readonly string[];
};

/**
 * Groups connections by address and program. Sorts by the address's connection count, then by the
 * group's, descending.
 */
export function groupConnections(all: readonly ClientConnection[]): ClientGroup[] {
  const countByAddress = new Map<string, number>();
  for (const { address } of all)
    countByAddress.set(address, (countByAddress.get(address) ?? 0) + 1);
  const total = ({ address }: ClientGroup): number => countByAddress.get(address) ?? 0;
  return [...groupByClient(all).values()]
    .map(summariseGroup)
    .sort(
      (a, b) =>
        total(b) - total(a) ||
        (a.address < b.address ? -1 : Number(a.address > b.address)) ||
        b.connections - a.connections,
    );
}

function summariseGroup(all: readonly ClientConnection[]): ClientGroup {
  const [first] = all as [ClientConnection, ...ClientConnection[]];
  const { address, name, program, protocol } = first;
  const sum = (of: (connection: ClientConnection) => number): number =>
    all.reduce((n, connection) => n + of(connection), 0);
  return {
    address,
    protocol,
    program,
    name,
    connections: all.length,
    requestsPerSecond: sum((connection) => connection.requestsPerSecond),
    waits: sum((connection) => connection.waits),
    unsentBytes: sum((connection) => connection.unsentBytes),
    openMs: all.reduce((most, connection) => Math.max(most, connection.openMs), 0),
    nodes: [...new Set(all.map(({ node }) => node))].sort(),
  };
}

/** Groups the connections of one program and account from one address. */
export const groupByClient = <T extends ConnectionReport>(all: readonly T[]): Map<string, T[]> =>
  Map.groupBy(all, ({ address, protocol, program, name }) =>
    JSON.stringify([address, protocol, program, name]),
  );
