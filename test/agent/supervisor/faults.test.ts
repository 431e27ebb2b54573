// @slow
// `doozer run --one` under faults, with real processes. `faults.nightly.test.ts` has the slow cases.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { allProcesses } from '../../../src/agent/supervisor/processes.ts';
import { readRecord } from '../../../src/agent/supervisor/record.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { isRunning } from './runs.ts';
import { createPair, createSite, dataOptions } from './site.ts';

const { commands, keep } = dataOptions;

describe.runIf(existsSync('/proc/self/stat')).concurrent('a run on several machines', () => {
  it('stands by on a machine that boots from an image of the active one', async (context) => {
    const site = await createSite(context, ...keep);
    const a = await site.machine('a').start().serving();
    await a.order('first');
    const copy = await a.copyTo('copy').start().standingBy();
    await a.order('second');
    const { token } = a.lock;
    expect(site.startCount).toBe(1);
    await a.stop();
    await copy.running();
    expect(copy.orders).toEqual(['first', 'second']);
    expect(copy.lock.token).toBeGreaterThan(token);
  });

  it('kills every process of the program when no supervisor renews the lease', async (context) => {
    const site = await createSite(
      context,
      '--length',
      '5s',
      '--save',
      'echo $$ >saving; exec sleep 1000',
      '--load',
      'true',
    );
    const a = site.machine('a');
    const hook = [
      'setsid sleep 1000 & echo $! >children',
      'env -i /bin/sleep 1000 3>&- & echo $! >>children',
      '(setsid env -i /bin/sleep 1000 & echo $! >>children)',
    ];
    writeFileSync(a.path('hook'), hook.join('\n'));
    await a.start().running();
    await a.until(() => existsSync(a.path('saving')) && a.pidOf('second') > 0);
    const others = ['children', 'saving'].flatMap((file) =>
      readFileSync(a.path(file), 'utf8').trim().split('\n'),
    );
    const pids = [a.pid, ...others.map(Number)];
    await a.kill('keeper', 'second');
    await site.machine('b').start('--save', 'true').logs('NOT FINAL');
    await site.machine('b').running();
    expect(pids.filter(isRunning)).toEqual([]);
    await a.started.closed;
    expect(a.log).toContain('killed shop, because its lock was not renewed in time');
    expect((await a.stop()).json).toMatchObject({ notSaved: [a.path()] });
  });

  it('retries the final save while the store is away, and leaves no process', async (context) => {
    const { site, a, b } = await createPair(context, keep);
    const watchdog = a.pidOf('lease-watchdog');
    site.removeStore();
    const stopping = a.stop();
    await a.logs('NOT SAVED');
    site.restoreStore();
    expect((await stopping).json).toEqual({ name: 'shop', stopped: true });
    expect(allProcesses().filter(({ session }) => session === watchdog)).toEqual([]);
    await b.running();
    expect(b.orders).toEqual(['first']);
    expect(b.log).not.toContain('NOT FINAL');
  });

  it('appears in the status of the cluster while it waits for an absent store', async (context) => {
    const site = await createSite(context, ...keep);
    const a = await site.machine('a').start().serving();
    await a.stop();
    site.removeStore();
    const b = site.machine('b').start();
    const readStatus = async () => (await b.doozer('--json', 'status')).json;
    await b.until(async () => (await readStatus()).warnings.length > 0);
    expect(await readStatus()).toMatchObject({
      warnings: [{ name: 'run-cannot-load', next: expect.stringContaining('`doozer run shop`') }],
    });
    site.restoreStore();
    await b.running();
    await b.until(async () => (await readStatus()).warnings.length === 0);
  });

  it('waits for the machine whose final save has failed', async (context) => {
    const { site, a, b } = await createPair(context, commands);
    site.removeStore();
    // The supervisor has the last third of this time to exit.
    expect(await a.stop('--stop-time', '12s')).toMatchObject({
      code: 1,
      err: expect.stringContaining('NOT SAVED'),
      json: { stopped: true, notSaved: [a.path()] },
    });
    site.restoreStore();
    await b.logs('has changes that it could not save');
    expect(await b.status()).toMatchObject({ code: 1, json: { problem: 'it needs a choice' } });
    await a.start().running();
    expect([a.orders, site.startCount]).toEqual([['first'], 2]);
  });

  it('refuses to stand by without --keep or with a mistyped store', async (context) => {
    const site = await createSite(context);
    const a = await site
      .machine('a')
      .start(...keep)
      .serving();
    const b = await site.machine('b').start().logs('refuses to run or stand by');
    const c = await site
      .machine('c')
      .start('--keep', 'data=../mount/stroe')
      .logs('stroe, and that store');
    await a.stop();
    for (const one of [b, c]) {
      const problem = expect.stringContaining(`with --keep DIR=${site.path('mount/store')}, but`);
      expect(await one.status()).toMatchObject({
        code: 1,
        json: { problem, others: { queue: [] } },
      });
    }
    expect(site.startCount).toBe(1);
  });

  it('takes over from a machine that had nothing to save while the store was away', async (context) => {
    const site = await createSite(context, ...keep);
    const a = site.machine('a');
    writeFileSync(a.path('data/orders'), 'first\n');
    await a.start().serving();
    const b = await site.machine('b').start().standingBy();
    site.removeStore();
    expect((await a.stop()).json).toEqual({ name: 'shop', stopped: true });
    site.restoreStore();
    await b.running();
    expect(b.orders).toEqual(['first']);
    expect(b.log).not.toContain('NOT FINAL');
  });

  it('shows the wait for unsaved changes on any machine, and ends it from there', async (context) => {
    const { site, a, b } = await createPair(context, keep);
    site.removeStore();
    a.started.child.kill('SIGTERM');
    await a.logs('NOT SAVED');
    // A repeated signal ends the retries.
    await a.until(() => a.state === 'ended' || void a.started.child.kill('SIGTERM'));
    site.restoreStore();
    await b.logs('has changes that it could not save');
    const desk = site.machine('desk');
    const out = expect.stringContaining('doozer run --choose newest shop');
    await desk.until(async () => (await desk.run()).out.includes('--choose'));
    expect(await desk.run()).toMatchObject({ code: 1, out });
    expect(await desk.doozer('status')).toMatchObject({ code: 1, out });
    expect([(await desk.run('--choose', 'local')).code, b.pid]).toEqual([1, 0]);
    expect((await desk.run('--choose', 'newest')).code).toBe(0);
    await b.running();
    await b.logs('NOT FINAL');
  });

  it('joins the queue again before it passes the lock on', async (context) => {
    const site = await createSite(context, '--save', 'true', '--load', 'false');
    await site.machine('a').start().logs('--load failed');
    const client = await connect({ addresses: [site.address] });
    context.onTestFinished(() => client.close());
    await client.lock('/run/shop/lock');
    expect(await client.walk('/run/shop/lock/*').toArray()).toHaveLength(2);
  });

  it('stays on standby if the cluster is founded again just after its start', async (context) => {
    const site = await createSite(context);
    const client = await connect({ addresses: [site.address] });
    context.onTestFinished(() => client.close());
    await client.lock('/run/shop/lock');
    const a = site.machine('a').start();
    await a.until(async () => (await client.walk('/run/shop/lock/*').toArray()).length === 2);
    await site.foundCluster();
    await a.logs('the cluster was replaced');
  });

  it("publishes its lease's length, and records that of a holder whose lease it cannot see", async (context) => {
    const site = await createSite(context, '--length', '20s');
    await site.foundCluster('node');
    const client = await connect({ addresses: [site.address] });
    context.onTestFinished(() => client.close());
    const a = site.machine('a').start();
    await context.expect.poll(() => client.getJson('/run/shop/length')).toBe(20_000);
    await client.set('/run/shop/length', '300000');
    await a.until(() => readRecord(a.folder)?.phase?.longestLeaseMs === 300_000);
  });

  it('waits for the longest lease in the queue after a restore', async (context) => {
    const site = await createSite(context, '--length', '5s');
    await site.foundCluster('node');
    const client = await connect({ addresses: [site.address] });
    context.onTestFinished(() => client.close());
    const { lease } = await client.lock('/run/shop/lock', { lengthMs: 300_000 });
    const a = site.machine('a').start();
    await a.until(() => readRecord(a.folder)?.phase?.longestLeaseMs === 300_000);
    await site.startNewEpoch('node');
    // A backup may lack the lock of a holder that is still running.
    await client.revoke(lease.id);
    await a.logs('waits for the leases of the old one to expire (5m0s)');
    expect(site.startCount).toBe(0);
  });

  it('reports failing saves on every machine, and a dead standby', async (context) => {
    const site = await createSite(context, '--save', 'false', '--load', 'true');
    const a = await site.machine('a').start().logs('NOT SAVED');
    const b = await site.machine('b').start().standingBy();
    expect(await a.status()).toMatchObject({
      code: 1,
      json: { problem: expect.stringContaining('its data is not saved: --save failed') },
    });
    expect(await b.run()).toMatchObject({
      code: 1,
      out: expect.stringMatching(/^problem +on .*, its saves fail$/m),
    });
    await b.crash();
    expect(await b.status()).toMatchObject({
      code: 1,
      json: { problem: 'this standby has no supervisor' },
    });
  });
});
