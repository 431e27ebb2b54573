// @slow
// Runs client libraries that were written for etcd against a three-node cluster.
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Etcd3, EtcdLockFailedError } from 'etcd3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasRequirement } from '../../../../support/programs.ts';
import { until } from '../../../../support/until.ts';
import { startEtcdCluster } from '../support.ts';

let cluster: Awaited<ReturnType<typeof startEtcdCluster>>;
beforeAll(async () => {
  cluster = await startEtcdCluster(3);
});
afterAll(() => cluster.stop());

/** Debian's packages install their modules for this interpreter only. */
const python = '/usr/bin/python3';

function hasModule(module: string) {
  const probe = `import importlib.util as u, sys; sys.exit(u.find_spec('${module}') is None)`;
  return hasRequirement(`python3-${module}`, spawnSync(python, ['-c', probe]).status === 0);
}

async function runPython(script: string) {
  const args = [join(import.meta.dirname, script), ...cluster.nodes[1].address.split(':')];
  // An empty environment has no proxy settings.
  const { stdout } = await promisify(execFile)(python, args, { env: {} });
  return stdout.trim().split('\n');
}

test.runIf(hasModule('etcd3'))(
  'python3-etcd3 reads, writes, watches, leases and locks',
  async () => {
    expect(await runPython('grpc_client.py')).toEqual([
      "get b'\\x00\\xff' 1",
      "range [b'/py/b', b'/py/a']",
      'replace True False',
      'delete True',
      "events [('PutEvent', b'/py/a'), ('PutEvent', b'/py/b'), ('PutEvent', b'/py/a'), ('DeleteEvent', b'/py/b')]",
      "lease 4611686018427387905 60 [b'/py/leased'] 60",
      'revoked None',
      'lock True True False True True',
      'cluster 3.6.0 3 True',
    ]);
  },
);

test.runIf(hasModule('etcd3gw'))(
  'python3-etcd3gw does the same through the JSON gateway',
  async () => {
    expect(await runPython('json_client.py')).toEqual([
      'create True False',
      "range [(b'/gw/a', b'1'), (b'/gw/b', b'x')]",
      'replace True False',
      'delete True False',
      "events [('PUT', b'/gw/a'), ('PUT', b'/gw/b'), ('PUT', b'/gw/a'), ('DELETE', b'/gw/b')]",
      "lease 4611686018427387907 [b'/gw/leased'] 60 True []",
      'lock True False 60 True True',
      'cluster 3.6.0 3',
    ]);
  },
);

describe('npm etcd3', () => {
  let client: Etcd3;
  beforeAll(() => {
    const hosts = cluster.nodes.map(({ address }) => address);
    client = new Etcd3({ hosts, grpcOptions: { 'grpc.enable_http_proxy': 0 } as object });
  });
  afterAll(() => client.close());

  test('reads, writes and watches keys, and revokes their lease', async () => {
    const events: string[] = [];
    const watcher = await client.watch().prefix('/js/').create();
    watcher.on('put', ({ key, value }) => events.push(`${key}=${value}`));
    watcher.on('delete', ({ key }) => events.push(`${key} deleted`));
    await client.put('/js/a').value('1');
    const lease = client.lease(60);
    await lease.put('/js/b').value('2');
    expect((await lease.keepaliveOnce()).TTL).toBe('60');
    expect(await client.getAll().prefix('/js/').strings()).toEqual({ '/js/a': '1', '/js/b': '2' });
    await lease.revoke();
    await until(() => events.length === 3);
    expect(events).toEqual(['/js/a=1', '/js/b=2', '/js/b deleted']);
    await watcher.cancel();
  });

  test('holds a lock exclusively', async () => {
    const lock = await client.lock('job').acquire();
    await expect(client.lock('job').acquire()).rejects.toBeInstanceOf(EtcdLockFailedError);
    await lock.release();
    expect(await client.lock('job').do(() => 'held')).toBe('held');
  });

  test('loses no increment in concurrent STM transactions', async () => {
    const increment = () =>
      client.stm({ retries: 50 }).transact(async (stm) => {
        await stm.put('counter').value(((await stm.get('counter').number()) ?? 0) + 1);
      });
    await Promise.all(Array.from({ length: 8 }, increment));
    expect(await client.get('counter').number()).toBe(8);
  });

  test('elects the next candidate when the leader resigns', async () => {
    const election = client.election('primary');
    const first = await election.campaign('a').wait();
    const second = election.campaign('b');
    const elected = second.wait();
    expect(await election.leader()).toBe('a');
    // The library misses a deletion that arrives together with the confirmation of its watch.
    const hasWatch = async ({ address }: { address: string }) =>
      /^doozer_waits [1-9]/m.test(await (await fetch(`http://${address}/metrics`)).text());
    await until(async () => (await Promise.all(cluster.nodes.map(hasWatch))).includes(true));
    await first.resign();
    await elected;
    expect(await election.leader()).toBe('b');
    await second.resign();
  });
});
