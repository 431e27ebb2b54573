import { isIP, SocketAddress } from 'node:net';
import {
  formatByteSize,
  formatCount,
  truncateForMessage,
  unmapIpv4Address,
} from '../../../base/index.ts';
import {
  type ClientConnection,
  type ClientGroup,
  groupConnections,
} from '../../../operations/clients.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { runOnAllNodes, sampleConnections } from './connections.ts';

/** Selects all connections from an address or, with a port, a single one. */
type ClientSelector = { readonly address: string; readonly port: number | null };

type ClientsOptions = { readonly close?: boolean };

export const clients: Action<ClientsOptions> = async (context, [text = null]) => {
  const from = text === null ? null : parseSelector(text);
  if (context.options.close) return close(context, from);
  const { results, isComplete } = await runOnAllNodes(context, sampleConnections);
  const exitStatus = isComplete ? status.done : status.failed;
  if (from === null) {
    const groups = groupConnections(results);
    await printAll(context, groups, groupTitles, groupRow);
    return exitStatus;
  }
  const chosen = results
    .filter(({ address, port }) => address === from.address && (from.port ?? port) === port)
    .sort((a, b) => b.requestsPerSecond - a.requestsPerSecond || b.openMs - a.openMs);
  if (chosen.length === 0) return reportNoConnections(context, from, exitStatus);
  await printAll(context, chosen, connectionTitles, connectionRow);
  return exitStatus;
};

async function close(context: CommandContext, from: ClientSelector | null): Promise<number> {
  if (from === null) {
    throw new CliError('Error: --close needs an address, such as 10.0.0.7 or 10.0.0.7:41234');
  }
  const { address, port } = from;
  const options = port === null ? {} : { port };
  const { results, isComplete } = await runOnAllNodes(context, (client) =>
    client.admin.disconnect(address, options),
  );
  const exitStatus = isComplete ? status.done : status.failed;
  if (results.length === 0) return reportNoConnections(context, from, exitStatus);
  const line = `closed ${formatCount(results.length, 'connection')} from ${formatSelector(from)}\n`;
  await context.print(line, { ...from, closed: results.length });
  return exitStatus;
}

function reportNoConnections(
  context: CommandContext,
  from: ClientSelector,
  exitStatus: number,
): number {
  context.printNotice(`doozer: no connections from ${formatSelector(from)}`);
  return exitStatus === status.done ? status.not : exitStatus;
}

/** Parses an IP address with an optional port. @throws CliError */
function parseSelector(text: string): ClientSelector {
  const [, bracketed, plain, port] = /^(?:\[(.*)\]|([^:]*)):([0-9]{1,5})$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? text.replace(/^\[(.*)\]$/, '$1');
  const family = isIP(host);
  if (family === 0 || Number(port ?? 0) > 65_535) {
    throw new CliError(
      `Error: invalid client address "${truncateForMessage(text)}": expected an IP address, such as 10.0.0.7 or 10.0.0.7:41234`,
    );
  }
  // An IPv6 address has many spellings, so convert it to the one that the nodes use.
  const { address } = new SocketAddress({ address: host, family: family === 6 ? 'ipv6' : 'ipv4' });
  return { address: unmapIpv4Address(address), port: port === undefined ? null : Number(port) };
}

const formatSelector = ({ address, port }: ClientSelector): string => {
  if (port === null) return address;
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
};

async function printAll<T extends ClientGroup | ClientConnection>(
  context: CommandContext,
  all: readonly T[],
  titles: readonly string[],
  row: (one: T) => readonly string[],
): Promise<void> {
  if (!context.isJson) return context.print(formatTable([titles, ...all.map(row)]), null);
  for (const one of all) await context.print('', { ...one });
}

const common = ['REQUESTS/S', 'WAITS', 'UNSENT', 'OPEN', 'SECRET', 'PROTOCOL', 'PROGRAM'];
const groupTitles = ['ADDRESS', 'CONNECTIONS', ...common];
const connectionTitles = ['FROM', 'NODE', ...common];

const groupRow = (row: ClientGroup): string[] => [
  row.address,
  String(row.connections),
  ...commonCells(row),
];

const connectionRow = (row: ClientConnection): string[] => [
  formatSelector(row),
  row.node,
  ...commonCells(row),
];

const commonCells = (row: ClientGroup | ClientConnection): string[] => [
  row.requestsPerSecond.toFixed(row.requestsPerSecond < 10 ? 1 : 0),
  String(row.waits),
  formatByteSize(row.unsentBytes),
  formatElapsed(row.openMs),
  row.name || '-',
  row.protocol || '-',
  row.program || '-',
];
