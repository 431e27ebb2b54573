// @slow
import { existsSync, renameSync } from 'node:fs';
import { test } from 'vitest';
import { TestNodes } from '../daemon/support/test-nodes.ts';

const quiet = { writeLog: () => {} };

async function restartAlone(nodes, name, daemons, options = {}) {
  await Promise.all(daemons.map((daemon) => daemon.stop(true)));
  return nodes.start(name, { ...quiet, ...options, listen: daemons[0].address });
}

const starters = {
  'an idle voter': async (nodes) => (await nodes.voters(1, quiet))[0],
  'a voter that no majority has confirmed': async (nodes) =>
    restartAlone(nodes, '0', await nodes.voters(3, quiet)),
  'a replica without a source': async (nodes) => {
    const source = await nodes.start('source', quiet);
    const options = { ...quiet, isReplica: true, attach: [source.address] };
    return restartAlone(nodes, '0', [await nodes.start('0', options), source], options);
  },
};

test.concurrent.for(Object.keys(starters))(
  '%s stops when its data directory is moved away',
  async (role, { expect, onTestFinished }) => {
    const nodes = new TestNodes();
    onTestFinished(() => nodes.end());
    const daemon = await starters[role](nodes);
    renameSync(nodes.data('0'), nodes.data('moved'));
    await expect(daemon.stopped).rejects.toThrow(nodes.data('0'));
    expect(existsSync(nodes.data('0'))).toBe(false);
  },
);
