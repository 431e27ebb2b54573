// The repeated work of the gateway, the supervisor and the copier, and the restarts of a node.
import assert from 'node:assert/strict';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { freeAddresses } from '../../../firedrills/support/processes.ts';
import { del, put } from '../../../src/client/connect/index.ts';
import { eventually, until } from '../../support/until.ts';
import { program } from '../support/rig.ts';
import { modes, type Row } from '../support/run-row.ts';

const adminRoutes = '/livez /readyz /metrics /services /inherited';

async function serve(onRequest) {
  const server = createServer(onRequest);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: server.address().port, close: () => server.close().closeAllConnections() };
}

async function runCommand(rig, ...args) {
  await rig.start('command', args, { NODE_OPTIONS: '' }).finish();
  await rig.stop('command');
}

const readStartedName = (rig) => readFileSync(join(rig.directory, 'started'), 'utf8').trim();

/** Supervises a program that records $NAME when it starts, and prints what is appended to `input`. */
const supervisorRow = (more): Row => ({
  lanes: 1,
  modes: ['one connection', 'restarts'],
  prepare: async (rig) => {
    const { close, port } = await serve((_, response) => response.end());
    rig.atEnd(close);
    for (const name of ['kept', 'store']) mkdirSync(rig.disk(name));
    writeFileSync(join(rig.disk('kept'), 'lasting'), 'data');
    await rig.operator.set('/env/NAME', 'first');
    const script = `echo $NAME | tee '${rig.directory}/started'; exec sleep 3600`;
    const checks = ['check', 'alive'].flatMap((kind) => [
      `--${kind}`,
      'http:/',
      `--${kind}-interval`,
      '100ms',
      `--${kind}-timeout`,
      '60s',
    ]);
    const options = [
      '--one',
      '--length',
      '60s',
      '--port',
      `${port}`,
      '--env-from',
      '/env',
      '--keep',
      `${rig.disk('kept')}=${rig.disk('store')}`,
    ];
    rig.start('supervisor', ['run', ...options, ...checks, 'shop', '--', 'sh', '-c', script]);
    await eventually(() => readStartedName(rig));
  },
  restart: async (rig) => {
    rmSync(join(rig.directory, 'started'));
    await rig.restart('supervisor');
    await eventually(() => readStartedName(rig));
  },
  ...more,
});

/** Runs `change`, and waits until the store has a new object. */
async function untilStored(rig, change) {
  const list = () => eventually(() => readdirSync(rig.disk('store'), { recursive: true }));
  const before = new Set(await list());
  await change();
  await until(async () => (await list()).some((file) => !before.has(file)), 'an upload', 20);
}

export const programRows: Record<string, Row> = {
  'route requests to a new service': {
    covers: { gateway: adminRoutes },
    modes,
    count: 100,
    prepare: async (rig) => {
      const [listen, admin, dns] = await freeAddresses(3);
      rig.start('gateway', [
        'gateway',
        '--listen',
        listen,
        '--admin',
        admin,
        '--dns',
        dns,
        '--access-log',
        join(rig.directory, 'access'),
      ]);
      const resolver = new Resolver();
      resolver.setServers([dns]);
      return { listen, admin, resolver };
    },
    restart: async (rig, { admin }) => {
      await rig.restart('gateway');
      await eventually(async () => assert((await fetch(`http://${admin}/readyz`)).ok));
    },
    run: async (visitor, name, rig, { admin, listen, resolver }) => {
      const service = name.slice(-60);
      const { close, port } = await serve((_, response) => response.end());
      const route = `/route/${service}.example`;
      await rig.operator.setJson(route, { '/': { service } });
      const registration = await rig.operator.register(service, { address: `127.0.0.1:${port}` });
      await eventually(() =>
        visitor.http(listen, `GET /${name}`, { headers: { host: `${service}.example` } }),
      );
      await visitor.http(listen, 'GET /', {
        headers: { host: `${service}x.localhost` },
        statuses: [404, 503],
      });
      await resolver.resolveSrv(`${service}.service.doozer`);
      await visitor.http(admin, `GET ${adminRoutes.split(' ')[name.slice(-8) % 5]}`);
      await Promise.all([registration.close(), rig.operator.delete(route)]);
      close();
    },
  },
  'check a program and save its directory': supervisorRow({
    count: 100,
    run: async (_, name, rig) => {
      const file = join(rig.disk('kept'), name);
      await untilStored(rig, () => writeFileSync(file, name));
      rmSync(file);
    },
  }),
  'restart a supervised program': supervisorRow({
    count: 8,
    run: async (_, name, rig) => {
      await rig.operator.set('/env/NAME', name);
      await until(() => readStartedName(rig) === name);
    },
  }),
  'copy to the backup': {
    lanes: 1,
    count: 100,
    modes: ['one connection'],
    leaderOptions: async (rig) => {
      const url = rig.disk('store');
      mkdirSync(url, { recursive: true });
      await runCommand(rig, 'backup', 'init', url);
      return {
        backup: {
          url,
          keyFile: null,
          everyMs: 10,
          keep: { everyMs: 1000, dailyMs: 1000 },
          program,
        },
      };
    },
    run: (_, name, rig) =>
      untilStored(rig, () =>
        rig.operator.transact({ ifTrue: [put(`/${name}`, ''), del(`/${name}`)] }),
      ),
  },
  'kill and restart a node under a client': {
    lanes: 1,
    count: 8,
    modes: ['one connection'],
    run: async (visitor, _, rig) => {
      const client = await visitor.native();
      await rig.restart('follower', 'SIGKILL');
      await client.nop();
    },
  },
  'write through a replica': {
    covers: { native: 'relay' },
    modes,
    node: 'replica',
    prepare: (rig) => rig.startNode('replica', { isReplica: true, etcd: undefined }),
    run: async (visitor, name) => {
      const client = await visitor.native();
      await client.withLock(`/app/${name}`, () => client.get(`/app/${name}-absent`));
    },
  },
  'replace a replica': {
    lanes: 1,
    count: 4,
    modes: ['one connection'],
    run: async (_, __, rig) => {
      await rig.startNode('replica', { isReplica: true, etcd: undefined });
      await rig.stop('replica');
      rmSync(rig.disk('replica'), { recursive: true });
    },
  },
};
