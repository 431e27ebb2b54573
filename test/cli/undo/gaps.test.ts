// @slow
// A deletion that a busy counter has pushed out of the contiguous history, on a real node.

import { readFileSync } from 'node:fs';
import { afterEach, expect, it, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { describeChanges } from '../../../src/operations/history/changes.ts';
import { readLatestChanges, readVersions } from '../../../src/operations/history/pages.ts';
import { reachesBackTo } from '../../../src/operations/history/retained-history.ts';
import {
  readMetric,
  sampleValue,
  tinyValueCache,
  valueFiles,
} from '../../server/daemon/support/disk-values.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { eventually } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterEach(async () => {
  vi.restoreAllMocks();
  await nodes.end();
});

async function start() {
  const daemon = await nodes.start('a', {
    minVoters: 1,
    eventSeconds: 3600,
    snapshotEveryBytes: 20_000,
    catchUpLogBytes: 0,
    web: '127.0.0.1:0',
    isWebAddressExplicit: true,
    ...tinyValueCache,
  });
  async function run(line: string) {
    const terminal = new FakeTerminal('', { DOOZER_URI: daemon.address });
    await doozer(line.split(' '), terminal);
    return { output: terminal.output, errors: terminal.errors };
  }
  return { client: await nodes.client(daemon), daemon, run };
}

it('lists a deletion behind the gaps, with its values, also after a restart', async () => {
  vi.spyOn(limits, 'historyEventBytesMax', 'get').mockReturnValue(80_000);
  vi.spyOn(limits, 'historyBytesMax', 'get').mockReturnValue(20_000);
  let node = await start();
  const lease = await node.client.grant(60_000);
  // Values of the lease fill the same value files, so that those are cleaned.
  const writeLeased = () => node.client.set('/leased', sampleValue(9, 10_000), { lease });
  await writeLeased();
  for (let n = 0; n < 3; n++) await node.client.set(`/config/${n}`, sampleValue(n));
  const from = (await node.client.revision()) + 1;
  await node.client.deleteTree('/config');
  const { revision } = await node.client.wait('/config/2', from);
  await Promise.all(Array.from({ length: 300 }, () => node.client.count('/hits', 1)));
  const countSnapshots = () => readMetric(node.daemon, 'doozer_snapshots_written_total');
  for (const goal = (await countSnapshots()) + 6; (await countSnapshots()) < goal;)
    await writeLeased();
  // The cleaner may be moving the value.
  await eventually(() => {
    const stored = valueFiles(nodes.data('a')).map((file) => readFileSync(file));
    expect(stored.some((bytes) => bytes.includes(sampleValue(2)))).toBe(true);
  });

  for (const isRestarted of [false, true]) {
    if (isRestarted) {
      await node.client.close();
      await node.daemon.stop();
      node = await start();
    }
    const query = {
      glob: '/config/*',
      unit: 'revision',
      after: revision - 3,
      includesBodies: true,
    } as const;
    await expect(node.client.admin.history(query)).rejects.toMatchObject({ code: 'ERR_COMPACTED' });
    const page = await node.client.admin.history({ ...query, allowsGaps: true });
    expect(page.changes.at(-1)?.previous?.body).toEqual(sampleValue(2));
    expect(page.completeAfter).toBeGreaterThan(revision);
    expect(await reachesBackTo(node.client, revision - 3)).toBe(true);

    const list = await node.run('undo /config');
    expect(list.output).toContain('deleted 3 files');
    expect(list.errors).toContain('the history omits counters and files with a lease');
    const lines = (await node.run('history --json /config')).output.trim().split('\n');
    expect(lines.map((line) => JSON.parse(line).event).join()).toBe('set,set,set,del,del,del');
    expect((await node.run(`history --at ${revision - 3} /config/*`)).output).toBe(
      '/config/0\n/config/1\n/config/2\n',
    );

    const { entries, gapsThrough } = await readLatestChanges(node.client, '/config', {}, 25);
    expect([entries.length, gapsThrough > revision]).toEqual([6, true]);
    expect(await readVersions(node.client, entries[0].path, entries[0].revision)).toEqual({
      before: expect.toSatisfy((body) => Buffer.from(sampleValue(2)).equals(body)),
      after: null,
    });
    const { changes } = await describeChanges(node.client, '/config', { min: 1, max: revision });
    expect(changes).toMatchObject([{ isDeletion: true }]);
  }
});
