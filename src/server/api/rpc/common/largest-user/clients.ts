// Finds the client that holds the most connections, watches, memory or leases.
import { limits } from '../../../../../base/index.ts';
import { type Path, rootPath } from '../../../../../core/paths/index.ts';
import {
  type Author,
  type Lease,
  operatorName,
  type Scan,
  type TreeState,
} from '../../../../../core/tree/index.ts';
import type { ClientPort, OpenConnection } from '../open-connections.ts';
import { type LargestUser, Tally } from './tally.ts';

/** Examining a connection or a lease costs about as much as this many steps of a listing. */
const stepsPerItem = 8;

/** Names a client by its account. Programs that share the nodes' secret, or have none, differ only by address and program. */
export function describeClient({ name, address }: Author, program = ''): string {
  if (name !== '' && name !== operatorName) return `the account ${name}`;
  const client = program === '' ? 'a client' : `the program ${JSON.stringify(program)}`;
  return `${client} at ${address || 'an unknown address'}`;
}

export function* scanConnections(
  ports: Iterable<ClientPort>,
  measure: (connection: OpenConnection) => number,
): Scan<LargestUser | null> {
  const tally = new Tally();
  for (const port of ports) {
    for (const connection of port.listOpenConnections()) {
      const { report } = connection;
      tally.add(describeClient(report, report.program), measure(connection));
      yield stepsPerItem;
    }
  }
  return tally.largest;
}

/** Reads each page from the latest state, because an old one is slow to read and retains memory. */
export function* scanLeases(
  getState: () => TreeState,
  measure: (lease: Lease, state: TreeState) => number,
): Scan<LargestUser | null> {
  const tally = new Tally();
  let after: Path | null = rootPath;
  while (after !== null) {
    const state = getState();
    const keys: Iterable<Path | null> = state.leases.scan(after, true);
    let count = 0;
    after = null;
    for (const key of keys) {
      yield stepsPerItem;
      const lease = key === null ? undefined : state.leases.get(key);
      if (lease === undefined) continue;
      const { owner: name, address } = lease;
      tally.add(describeClient({ name, address }), measure(lease, state));
      if (++count < limits.pageEntriesMax) continue;
      after = key;
      break;
    }
  }
  return tally.largest;
}
