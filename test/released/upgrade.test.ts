// @slow
// A rolling upgrade from the latest release, as docs/operations/upgrade.md describes it. firedrills/upgrade adds a checked load.

import { setTimeout as delay } from 'node:timers/promises';
import { describe, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { latestRelease } from '../../firedrills/support/released.ts';
import { newestVersion } from '../../src/core/tree/index.ts';
import { eventually } from '../support/until.ts';
import { connectReleased, patienceMs, Sandbox } from './support.ts';

/** Uses the released library until `stop`: holds a lock, increments a counter and watches it. */
async function startProgram(installed, addresses) {
  const client = await connectReleased(installed, addresses);
  const lock = await client.lock('/lock', { lengthMs: patienceMs });
  const from = (await client.revision()) + 1;
  const [written, watched] = [[], []];
  let isStopping = false;
  const write = async () => {
    while (!isStopping) {
      written.push((await client.count('/counter', 1)).value);
      await delay(20);
    }
    await client.delete('/counter', -1);
  };
  const watch = async () => {
    for await (const { kind, body } of client.watch('/counter', { from })) {
      if (kind === 'delete') return;
      watched.push(Number(Buffer.from(body)));
    }
  };
  const running = Promise.all([write(), watch()]);
  let failure = null;
  running.catch((error) => {
    failure = error;
  });
  const stop = async () => {
    isStopping = true;
    await running;
    return { written, watched, isLockLost: lock.isLost };
  };
  return { written, stop, getFailure: () => failure, close: () => client.close() };
}

const { version, behaviourVersion } = latestRelease;

describe('a cluster of the latest release', () => {
  it('is upgraded node by node without a failed request', async ({ expect, onTestFinished }) => {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.remove());
    const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const line = (i) => `doozerd -l ${addresses[i]} -w false -timeout 600 --data-dir data-${i}`;
    const doozer = (words) => sandbox.run('current', `doozer -a ${addresses.join(',')} ${words}`);
    const healthy = (versions) =>
      eventually(async () => {
        // Each attempt starts a process.
        await delay(500);
        const { code, out } = await doozer('-json status');
        const { members, problems, upgradeWaits } = JSON.parse(out);
        const voters = addresses.map((address) => members.find((it) => it.address === address));
        expect(voters).toMatchObject(
          versions.map((version) => ({ part: expect.stringMatching(/voter|leader/), version })),
        );
        // A busy test machine does have a slow disk.
        expect(problems.filter(({ name }) => name !== 'disk-slow')).toEqual([]);
        expect(code, out).toBe(problems.length === 0 ? 0 : 1);
        return upgradeWaits;
      });

    const hasNewRules = behaviourVersion < newestVersion;
    const nodes = [sandbox.start(version, line(0))];
    const client = await sandbox.client(addresses[0]);
    for (const i of [1, 2]) {
      nodes.push(sandbox.start(version, `${line(i)} -a ${addresses[0]}`));
      await client.set(`/ctl/cal/${i}`, '', 0);
    }
    const running = [version, version, version];
    await Promise.all(addresses.map((address) => sandbox.client(address)));
    await healthy(running);
    const program = await startProgram(sandbox.install(version), addresses);
    onTestFinished(program.close);
    const progress = async () => {
      // Write more than 64 entries, the interval at which the nodes compare the digests of their
      // states.
      await Promise.all(Array.from({ length: 70 }, (_, i) => client.set(`/files/${i}`, 'x')));
      // Whichever release serves it, a new counter gets its lease.
      const counter = `/hits/${await client.revision()}`;
      await client.count(counter, 1, { ttl: '1h' });
      expect((await client.get(counter)).lease).toBeGreaterThan(0);
      const count = program.written.length;
      await eventually(() => {
        if (program.getFailure() === null) expect(program.written.length).toBeGreaterThan(count);
      });
      expect(program.getFailure()).toBe(null);
    };

    const current = (await sandbox.run('current', 'doozer -v')).out.match(/\d\S+/)[0];
    const restart = async (i, to) => {
      await nodes[i].stop();
      nodes[i] = sandbox.start(to, line(i));
      running[i] = to === 'current' ? current : to;
      await sandbox.client(addresses[i]);
      await progress();
      await healthy(running);
    };

    // The leader is upgraded last, and one node is rolled back as late as that is possible.
    for (const i of [1, 2]) await restart(i, 'current');
    for (const to of [version, 'current']) await restart(1, to);
    if (hasNewRules) {
      const early = await sandbox.run('current', `doozer -a ${addresses[0]} finish-upgrade`);
      expect(early.code).toBe(2);
    }
    await restart(0, 'current');
    await eventually(async () => expect(await healthy(running)).toBe(hasNewRules));
    expect(await doozer('finish-upgrade')).toMatchObject({ code: 0 });
    await progress();
    expect(await healthy(running)).toBe(false);
    if (!hasNewRules) await restart(1, version);

    const { written, watched, isLockLost } = await program.stop();
    expect(written).toEqual(written.map((_, i) => i + 1));
    expect(watched).toEqual(written);
    expect(isLockLost).toBe(false);
  });
});
