import { expect, onTestFinished } from 'vitest';
import { until } from '../../support/until.ts';
import { needsEtcd, startMirror, startRealEtcd } from './support.ts';

needsEtcd(
  'a lease lasts in doozer for as long as its client renews it in the fenced etcd',
  async () => {
    const etcd = await startRealEtcd();
    const { client, follow, run } = await startMirror(etcd);
    const follower = await follow();
    await etcd.client.call('leaseGrant', { id: 7n, ttl: 6 });
    const renewal = setInterval(() => etcd.client.call('leaseKeepAlive', { id: 7n }), 1000);
    onTestFinished(() => clearInterval(renewal));
    await etcd.client.put('/lock', '', 7n);
    expect((await run('--cut-over --yes')).status).toBe(0);

    await client.call('leaseGrant', { id: 8n, ttl: 15 });
    await client.put('/clock', '', 8n);
    await until(async () => (await client.get('/clock')) === null);
    expect(await client.get('/lock')).toBe('');
    clearInterval(renewal);
    expect((await follower.ended).status).toBe(0);
    await until(async () => (await client.get('/lock')) === null);
  },
);
