// The checks of the formats that 0.10.0 introduced.

import { once } from 'node:events';
import { expect } from 'vitest';
import { parseRoutes } from '../../src/core/services/index.ts';
import { eventually } from '../support/until.ts';
import { setClock } from './sample-support.ts';
import { patienceMs } from './support.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, since: '0.10.0', ...options, run });

const doozer = 'doozer -a 127.0.0.1:15199';

sample('a node remembers its secret and TLS', { needs: ['secured'] }, async (sandbox) => {
  const line = 'doozerd -c secured -l 127.0.0.1:15198 -w false --data-dir secured';
  const [secret, tls] = ['--secret-file secured.secret', '--tls-auto unverified'];
  for (const [flag, lost] of [
    [tls, 'a secret'],
    [secret, 'TLS'],
  ]) {
    const { code, err } = await sandbox.run('current', `${line} ${flag}`);
    expect(code).not.toBe(0);
    expect(err).toContain(`Cannot start without ${lost},`);
  }
  sandbox.start('current', `${line} ${secret} ${tls}`);
  const client = await sandbox.client('127.0.0.1:15198', sandbox.read('secured.secret').trim(), {
    tls: { caFile: sandbox.path('secured/tls/node.pem') },
  });
  expect((await client.get('/ctl/name')).text()).toBe('secured');
});

sample(
  'a node knows of its conflict, although the store is away',
  { needs: ['linked-image'] },
  async (sandbox) => {
    const client = await sandbox.open('linked', 15190, 'linked-image', ' --backup missing');
    await eventually(async () =>
      expect(JSON.stringify((await client.admin.health()).alarms)).toContain('backup-conflict'),
    );
    await expect(client.keys('invoices').next()).rejects.toMatchObject({
      code: 'ERR_STORE_REFUSED',
    });
  },
);

sample(
  'a shared job has its owners and checkpoints, and a route its key "share"',
  { needs: ['shared'] },
  async (sandbox) => {
    // The leases of the two workers last a day.
    const writtenMs = Number(/\|(\d{13}) /.exec(sandbox.read('expected-shared-files.txt'))[1]);
    sandbox.env = setClock(writtenMs);
    const client = await sandbox.open('shared', 15199, 'shared');
    await sandbox.expectFiles(client, 'shared');
    const routes = parseRoutes((await client.get('/route/posts.example')).body);
    expect(routes.get('/')).toMatchObject({ share: true });

    const owners = JSON.parse(sandbox.read('expected-shared-owners.json'));
    const { workers } = JSON.parse(await sandbox.output(`${doozer} locks --json /jobs`));
    const pairs = workers.flatMap(({ name, shards }) => shards.map((id) => [id, name]));
    expect(Object.fromEntries(pairs)).toEqual(owners);

    for (const { lease } of await client.walk('/jobs/billing/.share/workers/0*').toArray())
      await sandbox.output(`${doozer} lease revoke ${lease}`);
    const checkpoints = [];
    const stopping = new AbortController();
    const work = async (shard) => {
      checkpoints[shard.id] = shard.checkpoint.text();
      if (Object.keys(checkpoints).length === 8) stopping.abort();
      if (!shard.signal.aborted) await once(shard.signal, 'abort');
    };
    await client.share('/jobs/billing', 8, work, { signal: stopping.signal, lengthMs: patienceMs });
    expect(checkpoints).toEqual(Object.keys(owners).map((id) => `offset ${id}`));
  },
);
