// The commands of `doozer`. A row's name is its command line.
import { join } from 'node:path';
import type { Client } from '../../../src/client/connect/index.ts';
import { checkEffect, checkOutcomeStands } from '../rules.ts';
import { storedBodies, storedNames } from '../stored.ts';
import type { Row } from '../table.ts';
import {
  followRow,
  getServiceName,
  type Rows,
  readRow,
  type Tools,
  untilEnded,
  untilNotQuiet,
  writeInstance,
  writeRow,
} from './kinds.ts';
import { followOutput, hasFailed, startAround, startCommand, startScript } from './programs.ts';

/** The commands that have no row, by the reason. */
export const commandsWithoutRows = {
  'needs no cluster': ['help', 'completion', 'init'],
  'writes through the same calls as a command with a row': ['add', 'set', 'touch', 'nop', 'edit'],
  'changes the membership': ['promote', 'demote', 'kick', 'transfer', 'finish-upgrade'],
  'needs a secret, a backup or the etcd API': ['access', 'backup', 'etcd'],
  'registers as "register" does, and has its own outage tests': ['run'],
};

const expand = (line: string, { cluster, directory, stored }: Tools): string =>
  line
    .replaceAll('DIR', directory)
    .replace('REV', `${stored.revision}`)
    .replace('LEASE', `${stored.lease}`)
    .replace('ADDRESS', cluster.address);

/** Exit status 1 is a negative result, such as a missing file. Only a higher one is an error. */
const commandRead = (line: string, expected: readonly string[]) =>
  readRow(
    async (tools) => {
      const command = startCommand(tools, expand(line, tools));
      const status = await command.ended;
      const isUnhealthy = line === 'status' && command.getOutput().includes('unhealthy');
      if (status > 1 && (isUnhealthy || hasFailed(command))) return null;
      return `${command.getOutput()}status ${status}`;
    },
    expected,
    { waitsForRevision: line.includes('REV') },
  );

const reads = (expected: readonly string[], ...lines: string[]): Rows =>
  Object.fromEntries(lines.map((line) => [line, commandRead(line, expected)]));

/** A restored cluster has the files, but not their history. */
const historyRow =
  (line: string): Row<Tools> =>
  (tools, outage) =>
    commandRead(line, outage.column.retains === 'all' ? ['/stored'] : [])(tools, outage);

const commandWrite = (line: string, input = '') =>
  writeRow(async (tools, { directory }) => {
    const [words, text] = [line, input].map((part) => part.replaceAll('DIR', directory));
    const command = startCommand(tools, `--json ${words}`, text);
    const status = await command.ended;
    // `config` exits with 3 if it has written the change, but could not check every node.
    if (status === 0 || (status === 3 && line.startsWith('config ')))
      return { effect: 'done', detail: '' };
    const detail = command.terminal.errorMessages.at(-1) ?? '';
    return { effect: JSON.parse(detail).effect, detail };
  });

const writes = (...lines: string[]): Rows =>
  Object.fromEntries(lines.map((line) => [line, commandWrite(line)]));

const commandFollow = (line: string, sees?: 'one change') =>
  followRow({
    start: (tools) => followOutput(startCommand(tools, expand(line, tools))),
    ...(sees && { sees }),
  });

const ownStatus = 7;

/** The program exits once the state is entered, so that the release falls into the outage. */
const holdRow =
  (line: string): Row<Tools> =>
  async (tools, outage) => {
    let latest: ReturnType<typeof startCommand> | undefined;
    void outage.entered.then(() => latest?.terminal.children[0]?.end(ownStatus));
    const start = () => (latest = startCommand(tools, expand(line, tools)));
    const command = await startAround(
      outage,
      start,
      ({ terminal }) => terminal.children.length > 0,
    );
    const { children } = command.terminal;
    await untilNotQuiet(() => (children[0] ? 'resumed' : hasFailed(command) ? 'failed' : 'quiet'));
    children[0]?.end(ownStatus);
    const status = await untilEnded(command.ended);
    if (children[0]?.signals.length === 0)
      checkOutcomeStands({ kind: 'value', value: ownStatus }, { kind: 'value', value: status });
    checkEffect(outage.column, status === 2 ? 'none' : 'unknown', children.length > 0);
  };

export const commandRows: Rows = {
  ...reads(
    [storedBodies[0]],
    'get /stored/ant',
    'get /stored/ant --rev REV',
    'cat /stored/ant',
    'cat /stored/ant --rev REV',
    'history /stored/ant --at REV',
  ),
  ...reads(storedBodies, 'get --prefix /stored/', 'export /stored', 'export /stored --at REV'),
  ...reads(
    storedNames,
    'ls /stored',
    'ls -l /stored',
    'tree /stored',
    'find /stored',
    'find /stored -r REV',
    'du /stored',
  ),
  ...reads(['0.25'], 'config get /config/stored.json discount'),
  ...reads([` ${storedBodies[0].length}\n`], 'stat /stored/ant'),
  'history /stored/ant': historyRow('history /stored/ant'),
  'undo /stored --dry-run': historyRow('undo /stored --dry-run'),
  ...reads(['/lock/held'], 'locks', 'lease show LEASE'),
  ...reads(['/held/'], 'lease list'),
  ...reads(['holder'], 'elect held'),
  ...reads(['stored'], 'keys --status'),
  // Without --admin, the command would fall back to a gateway of this machine.
  ...reads(['web'], 'services --admin ADDRESS', 'route'),
  ...reads(['8080'], 'services web --admin ADDRESS'),
  ...reads(['127.1.'], 'members', 'status', 'log-level', 'log-level error all'),
  ...reads(['status 0'], 'rev', 'self', 'jobs', 'clients', 'lost-keys', 'quota'),

  ...writes(
    'put DIR/new value',
    'del DIR/old/a -1',
    'rm DIR/old/a DIR/old/b',
    'rm -rf DIR/old',
    'cp -r DIR/old DIR/new',
    'mv DIR/old DIR/new',
  ),
  'config set DIR/ new value': commandWrite('config set DIR/ new value'),
  'import DIR': commandWrite('import DIR', '{"new":"value"}'),
  txn: commandWrite('txn', 'then\nset DIR/new "value"\n'),

  'watch DIR/*': commandFollow('watch DIR/*'),
  'wait DIR/*': commandFollow('wait DIR/*', 'one change'),
  'watch DIR -- program': followRow({
    start: (tools) => {
      const command = startCommand(tools, expand('watch DIR -- program', tools));
      const { children } = command.terminal;
      return {
        hasSeen: (mark) => {
          for (const child of children) child.end(0);
          return children.some(({ env }) => env['DOOZER_WATCH_VALUE'] === mark);
        },
        hasFailed: () => hasFailed(command),
      };
    },
  }),
  'lock DIR -- program': holdRow('lock DIR -- program'),
  'elect DIR -- program': holdRow('elect DIR -- program'),

  'lease keep ID': async (tools, outage) => {
    const { id } = await tools.cluster.use((client) => client.grant(6000, { keep: false }));
    const command = await startAround(
      outage,
      () => startCommand(tools, `lease keep ${id}`),
      () => true,
    );
    let lastLeftMs = Number.POSITIVE_INFINITY;
    await untilNotQuiet(async () => {
      const leftMs = (await tools.cluster.use((client) => client.lease(id)))?.leftMs ?? 0;
      const isRenewed = leftMs > lastLeftMs;
      lastLeftMs = leftMs;
      return hasFailed(command) ? 'failed' : isRenewed ? 'resumed' : 'quiet';
    });
  },

  register: async (tools, outage) => {
    const service = getServiceName(tools);
    const list = (client: Client) => client.walk(`/service/${service}/*`).toArray();
    const line = `register ${service} ${tools.cluster.address} --check none`;
    const isRegistered = async () => (await tools.cluster.use(list)).length > 0;
    const command = await startAround(outage, () => startCommand(tools, line), isRegistered);
    // A file from before the outage may only be waiting for its lease to expire.
    await tools.cluster.use(async (client) => {
      for (const { lease } of await list(client)) await client.revoke(lease);
    });
    await untilNotQuiet(async () =>
      hasFailed(command) ? 'failed' : (await isRegistered()) ? 'resumed' : 'quiet',
    );
  },

  gateway: followRow({
    write: writeInstance,
    mustResume: true,
    start: (tools) => {
      const table = join(tools.cluster.directory, 'gateway-table');
      const flags = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--table', table];
      const gateway = startScript(tools, 'bin/doozer.js', 'gateway', ...flags);
      return {
        hasSeen: async (mark) => {
          const admin = /"listening":\[.*"(127\.0\.0\.1:\d+)"\]/.exec(gateway.getErrors())?.[1];
          if (admin === undefined || gateway.status !== null) return false;
          const response = await fetch(`http://${admin}/services`);
          const table: any = response.ok ? await response.json() : {};
          return JSON.stringify(table.services?.[getServiceName(tools)] ?? '').includes(mark);
        },
        hasFailed: () => hasFailed(gateway),
      };
    },
  }),
};
