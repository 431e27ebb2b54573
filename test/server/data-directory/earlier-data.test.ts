// @slow
import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { Site } from './site.ts';

test.each([
  ['redundant if its peers have its writes', false, ['aside/1/redundant']],
  ['retained if its peers were reverted to a copy from just before them', true, []],
])('the copy of a removed member is %s', async (_, isReverted, marks) => {
  const site = new Site();
  await site.createCluster(3);
  const [first, second, removed] = site.machines;
  const copies = new Map([first, second].map((peer) => [peer, site.readFiles(peer)]));
  await site.write(3);
  await site.untilHealthy();
  for (const machine of site.machines) machine.kill();
  await site.until(() => site.machines.every(({ state }) => state === 'down'));
  for (const [peer, files] of copies) {
    if (isReverted) site.remove(peer, '');
    if (isReverted) for (const [path, bytes] of files) site.putFile(peer, path, bytes);
    site.launch(peer);
  }
  await site.until(() => first.isUp && first.node.status().membership.addresses.size === 2);
  // A leader replicates to a removed member for a while, which would replace the end of its log.
  await site.pass(30_000);

  await site.start(removed);
  await site.untilHealthy();
  await site.pass(3 * limits.leftoverCheckMs);
  const paths = [...site.readFiles(removed).keys()];
  expect(paths).toContain('aside/1/node');
  expect(paths.filter((path) => /continued|redundant/.test(path))).toEqual(marks);
});

test('a member that is killed right after each rejoin does not accumulate copies', async () => {
  const site = new Site();
  await site.createCluster(3);
  const [first, , removed] = site.machines;
  for (let round = 1; round <= 4; round++) {
    removed.kill();
    await site.until(() => first.node.status().membership.addresses.size === 2);
    await site.start(removed);
    await site.until(
      () =>
        removed.isUp &&
        removed.node.stateAgeMs() !== null &&
        site.readFiles(removed).has(`aside/${round}/node`),
    );
  }
  const marks = [...site.readFiles(removed).keys()].filter((path) =>
    /continued|redundant/.test(path),
  );
  expect(marks.sort()).toEqual(['aside/3/redundant', 'aside/4/continued']);
});
