// @slow
// Random changes, saves and moves to other machines, with store failures injected in between.
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { describe, expect, it } from 'vitest';
import { joinRawPath, walkFiles } from '../../../../src/agent/supervisor/keep/scan.ts';
import { createPrng, type Prng } from '../../../../src/base/index.ts';
import { describeTree, machines } from './machines.ts';

/** Makes one small random change to a directory. */
function change(root: string, random: Prng, step: number): void {
  const all = [...walkFiles(root)];
  const one = all[random.below(all.length + 1)];
  const parents = ['', ...all.flatMap(({ kind, path }) => (kind === 'folder' ? [`${path}/`] : []))];
  // Not every name is UTF-8.
  const name = `${parents[random.below(parents.length)]}${random.below(4) === 0 ? '\xff\xe9' : 'n'}${step}`;
  const bytes = Buffer.alloc(random.below(10) === 0 ? 1_200_000 : random.below(5000), `${step} `);
  const what = random.below(8);
  if (one === undefined || what < 3) writeFileSync(joinRawPath(root, name), bytes);
  else if (what === 3) mkdirSync(joinRawPath(root, name));
  else if (what === 4) symlinkSync('../nowhere', joinRawPath(root, name));
  else if (what === 5) rmSync(joinRawPath(root, one.path), { recursive: true });
  else if (one.kind === 'file' && what === 6) appendFileSync(joinRawPath(root, one.path), bytes);
  else if (one.kind === 'file') chmodSync(joinRawPath(root, one.path), 0o600 + random.below(0o100));
  else if (one.kind === 'link') renameSync(joinRawPath(root, one.path), joinRawPath(root, name));
}

const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );

describe('a kept directory', () => {
  it.each([1, 2])('matches the last save on every machine (seed %i)', async (seed) => {
    const random = createPrng(seed);
    const { folder, store } = machines();
    let faultIn = Number.POSITIVE_INFINITY;
    /** Makes one call, or all calls from some point on, fail or lose the response. */
    const injectFault = () => {
      const kind = (['unreachable', 'refused', 'lost'] as const)[random.below(3)] ?? 'lost';
      const isLong = random.below(2) === 0;
      faultIn = random.below(3) === 0 ? random.below(12) : Number.POSITIVE_INFINITY;
      store.chooseFault = () => (--faultIn === 0 || (isLong && faultIn < 0) ? kind : null);
    };
    const clearFault = () => {
      store.chooseFault = () => null;
    };
    let now = folder('machine0');
    await now.start();
    let possible = [describeTree(now.root)];
    for (let step = 0; step < 24; step++) {
      const changes = random.below(6);
      for (let i = 0; i < changes; i++) change(now.root, random, step * 10 + i);
      const expected = describeTree(now.root);
      injectFault();
      // A save whose response was lost may have succeeded.
      possible = (await succeeds(now.kept.save(null))) ? [expected] : [...possible, expected];
      clearFault();
      if (random.below(3) > 0) continue;
      // Start on another machine or restart on the same one, after attempts that may be
      // interrupted.
      const machine = `machine${random.below(3)}`;
      const isSame = now.root.endsWith(machine);
      for (let tries = 0; tries < 2; tries++) {
        injectFault();
        await succeeds(folder(machine).start());
      }
      clearFault();
      const next = folder(machine);
      await next.start();
      expect(isSame ? [expected] : possible).toContainEqual(describeTree(next.root));
      if (!isSame) await expect(now.kept.save(null)).rejects.toThrow('another machine');
      // After a restart on the same machine, unsaved changes still exist only there.
      if (!isSame) possible = [describeTree(next.root)];
      now = next;
    }
  });
});
