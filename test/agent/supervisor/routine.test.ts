// @slow
// Changes of the data options and snapshots of a volume, with real processes.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { connect } from '../../../src/client/connect/index.ts';
import { canRun, hasPrograms } from '../../support/programs.ts';
import { createSite, dataOptions } from './site.ts';

const options = { ...dataOptions, nothing: [] };
const hasProc = existsSync('/proc/self');

it.runIf(hasProc).concurrent.for([
  ['keep', 'commands'],
  ['nothing', 'commands'],
  ['commands', 'keep'],
])('a change from %s to %s loses no order', async ([from, to], context) => {
  const site = await createSite(context);
  const a = await site
    .machine('a')
    .start(...options[from])
    .running();
  await a.order('first');
  copyFileSync(a.path('data/orders'), site.path('mount/store/orders'));
  await a.order('second');
  await a.stop();
  // Releases up to 0.8.0 do not write these files.
  await a.doozer('del', '/run/shop/unkept', '-1');
  rmSync(a.path('state/run/shop/options'));
  a.start(...options[to]);
  await (from === 'nothing' ? a.logs('--choose local') : a.running());
  const b = await site
    .machine('b')
    .start(...options[to])
    .standingBy();
  if (from === 'nothing') await a.run('--choose', 'local');
  expect((await a.running()).orders).toEqual(['first', 'second']);
  await a.stop();
  expect((await b.running()).orders).toEqual(['first', 'second']);
});

it.runIf(hasProc).concurrent.for(['keep', 'commands'])(
  'a standby that gets %s first waits for the machine that ran without',
  async (to, context) => {
    const site = await createSite(context);
    const a = await site.machine('a').start().running();
    await a.order('first');
    const b = await site
      .machine('b')
      .start(...options[to])
      .standingBy();
    await a.stop();
    await b.logs('start it there with the new options');
    a.start(...options[to]);
    if (to === 'commands') await (await a.logs('--choose local')).run('--choose', 'local');
    await (await a.running()).stop();
    expect((await b.running()).orders).toEqual(['first']);
  },
);

async function whileFrozen(path, work) {
  // The volume also thaws if this process dies.
  const script =
    'mountpoint -q "$0" && fsfreeze -f "$0" && echo frozen && { cat; fsfreeze -u "$0"; }';
  const freezer = spawn('sh', ['-c', script, path], { detached: true });
  try {
    await once(freezer.stdout, 'data');
    await work();
  } finally {
    freezer.stdin.end();
  }
}

/** Waits until the cluster shows a renewal of a lease of one minute. */
async function untilRenewed(machine, client) {
  const readLeftMs = async () => (await client.lease(machine.lock.lease)).leftMs;
  await machine.until(async () => (await readLeftMs()) < 45_000);
  await machine.until(async () => (await readLeftMs()) > 50_000);
}

const canFreeze =
  process.getuid?.() === 0 &&
  canRun('unshare', '-m', 'losetup', '-f') &&
  hasPrograms('mkfs.ext4', 'fsfreeze');

it.runIf(canFreeze).concurrent(
  'a frozen volume delays the save, but not the renewals of the lock',
  async (context) => {
    const site = await createSite(context, '--length', '1m', ...options.keep);
    const a = site.machine('a');
    execFileSync('mkfs.ext4', ['-q', site.path('volume'), '16M'], { stdio: 'ignore' });
    site.mountImage(site.path('volume'), a.path('data'));
    await (await a.start().serving()).order('first');
    // A process cannot exit during a write to a frozen volume, and this one follows the first save.
    await a.until(() => existsSync(a.path('data/.doozer/verified')));
    const frozenAtMs = Date.now();
    await whileFrozen(a.path('data'), async () => {
      // A successor saves at once.
      await a.kill('keeper');
      await a.logs('now supervises');
      const { endMs } = a.lock;
      await a.until(() => a.lock.endMs > endMs + 15_000);
    });
    await a.saved(frozenAtMs);
    expect(site.startCount).toBe(1);
  },
);

it.runIf(canFreeze).concurrent(
  'a frozen state directory does not stop the renewals',
  async (context) => {
    const site = await createSite(context, '--length', '1m', ...options.keep);
    const a = site.machine('a');
    execFileSync('mkfs.ext4', ['-q', site.path('volume'), '32M'], { stdio: 'ignore' });
    mkdirSync(a.path('state'));
    site.mountImage(site.path('volume'), a.path('state'));
    writeFileSync(a.path('hook'), 'while sleep 0.1; do echo tick; done &');
    await a.start().serving();
    const client = await connect({ addresses: [site.address] });
    context.onTestFinished(() => client.close());
    const { endMs } = a.lock;
    await a.until(() => a.log.split('tick').length > 30);
    await whileFrozen(a.path('state'), () => untilRenewed(a, client));
    await a.until(() => a.lock.endMs > endMs);
    expect([site.startCount, (await a.stop()).code]).toEqual([1, 0]);
  },
);

it.runIf(canFreeze).concurrent.for(['stop', 'restart'])(
  'a %s on a frozen volume loses no order',
  async (kind, context) => {
    const site = await createSite(
      context,
      '--length',
      '1m',
      '--grace',
      '5m',
      '--stop-time',
      '10m',
      ...options.keep,
    );
    execFileSync('mkfs.ext4', ['-q', site.path('volume'), '32M'], { stdio: 'ignore' });
    const a = site.machine('a');
    site.mountImage(site.path('volume'), a.path());
    mkdirSync(a.install('current').path('data'));
    execFileSync('mkfifo', [a.path('inbox'), site.path('exit')]);
    writeFileSync(a.path('hook'), "trap 'echo exiting; read line <../exit; exit' TERM");
    await (await a.start().serving()).order('first');
    rmSync(a.path('hook'));
    const b = await site.machine('b').start().standingBy();
    const client = await connect({ addresses: [site.address] });
    context.onTestFinished(() => client.close());
    const ordered = a.run(`--${kind}`);
    await a.logs('exiting');
    await whileFrozen(a.path(), async () => {
      writeFileSync(site.path('exit'), '\n');
      await untilRenewed(a, client);
    });
    expect((await ordered).code).toBe(0);
    const { orders } = await (kind === 'stop' ? b : a).running();
    expect([orders, site.startCount]).toEqual([['first'], 2]);
  },
);
