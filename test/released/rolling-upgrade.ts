// A rolling upgrade from the latest release, as docs/operations/upgrade.md describes it.
// firedrills/upgrade adds a checked load.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { latestRelease } from '../../firedrills/support/released.ts';
import { newestVersion } from '../../src/core/tree/index.ts';
import { rejectUnknownOptions } from '../support/options.ts';
import { eventually } from '../support/until.ts';
import { connectReleased, patienceMs } from './support.ts';

const writesWithTtl = [
  (client, path) => client.count(path, 1, { ttl: '1h' }),
  (client, path) => client.countInWindow(path, 1, { ttl: '1h' }),
  (client, path) => client.set(path, '', { ifAbsent: true, ttl: '1h' }),
];

/** Uses the released library until `stop`: holds a lock, increments a counter and watches it. */
async function startProgram(installed, addresses, secret) {
  const client = await connectReleased(installed, addresses, secret);
  const lock = await client.lock('/upgrade/lock', { lengthMs: patienceMs });
  const from = (await client.revision()) + 1;
  const [written, watched] = [[], []];
  let isStopping = false;
  const write = async () => {
    while (!isStopping) {
      written.push((await client.count('/upgrade/counter', 1)).value);
      await delay(20);
    }
    await client.delete('/upgrade/counter');
  };
  const watch = async () => {
    for await (const { kind, body } of client.watch('/upgrade/counter', { from })) {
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
  return { client, written, stop, getFailure: () => failure, close: () => client.close() };
}

/** Three nodes that run the latest release at first. `line` returns the command line of a node. */
export class RollingUpgrade {
  #sandbox;
  #addresses;
  #line;
  #nodes = [];
  #versions = [];

  constructor(sandbox, addresses, line) {
    this.#sandbox = sandbox;
    this.#addresses = addresses;
    this.#line = line;
  }

  /** Starts node `i` with the package `released` or `current`. */
  start(i, version, flags = '') {
    this.#nodes[i] = this.#sandbox.start(version, this.#line(i) + flags);
    const manifest = join(this.#sandbox.install(version), 'package.json');
    this.#versions[i] = JSON.parse(readFileSync(manifest, 'utf8')).version;
  }

  doozer(words) {
    const secret = this.#sandbox.env.DOOZER_RWSECRET;
    const uri = `doozer:?ca=${this.#addresses.join('&ca=')}${secret ? `&sk=${secret}` : ''}`;
    return this.#sandbox.run('current', `doozer -a ${uri} ${words}`);
  }

  /** Waits until each node is a healthy voter of its release, and returns the cluster's status. */
  healthy() {
    return eventually(async () => {
      // Each attempt starts a process.
      await delay(500);
      const { code, out } = await this.doozer('--json status');
      const status = JSON.parse(out);
      const voters = this.#addresses.map((address) =>
        status.members.find((member) => member.address === address),
      );
      expect(voters).toMatchObject(
        this.#versions.map((version) => ({ part: expect.stringMatching(/voter|leader/), version })),
      );
      // A busy test machine does have a slow disk.
      expect(status.problems.filter(({ name }) => name !== 'disk-slow')).toEqual([]);
      expect(code, out).toBe(status.problems.length === 0 ? 0 : 1);
      return status;
    });
  }

  /**
   * Upgrades each node under the released library's requests, and rolls one back in between.
   * `isUnfinished` is true for a cluster below behaviour version 9.
   */
  async run(options = {}) {
    rejectUnknownOptions(options, ['isUnfinished']);
    let { isUnfinished = false } = options;
    const [sandbox, addresses] = [this.#sandbox, this.#addresses];
    await Promise.all(addresses.map((address) => sandbox.client(address)));
    const { members } = await this.healthy();
    const leader = addresses.indexOf(members.find(({ part }) => part === 'leader').address);
    const [first, second] = [0, 1, 2].filter((i) => i !== leader);
    const program = await startProgram(
      sandbox.install('released'),
      addresses,
      sandbox.env.DOOZER_RWSECRET,
    );
    onTestFinished(program.close);

    const progress = async (i) => {
      const client = await sandbox.client(addresses[i]);
      // The nodes compare the digests of their states every 64 entries.
      await Promise.all(
        Array.from({ length: 70 }, (_, n) => client.set(`/upgrade/files/${n}`, 'x')),
      );
      const counter = `/upgrade/hits/${await client.revision()}`;
      if (isUnfinished) {
        for (const write of writesWithTtl)
          await expect(write(client, counter)).rejects.toThrow('"doozer finish-upgrade"');
        expect(await client.get(counter)).toBeNull();
      }
      // Until the upgrade is finished, only the released library can write them, with a lease.
      const writer = isUnfinished ? program.client : client;
      for (const [n, write] of writesWithTtl.entries()) {
        await write(writer, `${counter}-${n}`);
        expect((await client.get(`${counter}-${n}`)).lease).toBeGreaterThan(0);
      }
      await client.close();
      const count = program.written.length;
      await eventually(() => {
        if (program.getFailure() === null) expect(program.written.length).toBeGreaterThan(count);
      });
      expect(program.getFailure()).toBe(null);
    };
    const restart = async (i, version) => {
      await this.#nodes[i].stop();
      this.start(i, version);
      await progress(i);
      await this.healthy();
    };

    const hasNewRules = latestRelease.behaviourVersion < newestVersion;
    for (const i of [first, second]) await restart(i, 'current');
    for (const version of ['released', 'current']) await restart(first, version);
    if (hasNewRules) expect((await this.doozer('finish-upgrade')).code).toBe(2);
    await restart(leader, 'current');
    await eventually(async () =>
      expect((await this.healthy()).upgradeWaits).toBe(hasNewRules || isUnfinished),
    );
    expect(await this.doozer('finish-upgrade')).toMatchObject({ code: 0 });
    isUnfinished = false;
    await progress(leader);
    expect((await this.healthy()).upgradeWaits).toBe(false);

    const { written, watched, isLockLost } = await program.stop();
    expect(written).toEqual(written.map((_, i) => i + 1));
    expect(watched).toEqual(written);
    expect(isLockLost).toBe(false);
  }
}
