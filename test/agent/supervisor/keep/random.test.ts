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
import { at, filesIn } from '../../../../src/agent/supervisor/keep/scan.ts';
import { type Prng, prng } from '../../../../src/base/index.ts';
import { machines, picture } from './machines.ts';

/** Makes one small random change to a directory. */
function change(root: string, random: Prng, step: number): void {
  const all = [...filesIn(root)];
  const one = all[random.below(all.length + 1)];
  const parents = ['', ...all.flatMap(({ kind, path }) => (kind === 'folder' ? [`${path}/`] : []))];
  // Not every name is UTF-8.
  const name = `${parents[random.below(parents.length)]}${random.below(4) === 0 ? '\xff\xe9' : 'n'}${step}`;
  const bytes = Buffer.alloc(random.below(10) === 0 ? 1_200_000 : random.below(5000), `${step} `);
  const what = random.below(8);
  if (one === undefined || what < 3) writeFileSync(at(root, name), bytes);
  else if (what === 3) mkdirSync(at(root, name));
  else if (what === 4) symlinkSync('../nowhere', at(root, name));
  else if (what === 5) rmSync(at(root, one.path), { recursive: true });
  else if (one.kind === 'file' && what === 6) appendFileSync(at(root, one.path), bytes);
  else if (one.kind === 'file') chmodSync(at(root, one.path), 0o600 + random.below(0o100));
  else if (one.kind === 'link') renameSync(at(root, one.path), at(root, name));
}

const ends = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );

describe('a kept directory', () => {
  it.each([1, 2])('matches the last save on every machine (seed %i)', async (seed) => {
    const random = prng(seed);
    const { folder, store } = machines();
    let faultIn = Number.POSITIVE_INFINITY;
    /** Makes one call, or all calls from some point on, fail or lose the response. */
    const trouble = () => {
      const kind = (['unreachable', 'refused', 'lost'] as const)[random.below(3)] ?? 'lost';
      const isLong = random.below(2) === 0;
      faultIn = random.below(3) === 0 ? random.below(12) : Number.POSITIVE_INFINITY;
      store.fault = () => (--faultIn === 0 || (isLong && faultIn < 0) ? kind : null);
    };
    const calm = () => {
      store.fault = () => null;
    };
    let now = folder('machine0');
    await now.start();
    let possible = [picture(now.root)];
    for (let step = 0; step < 24; step++) {
      const changes = random.below(6);
      for (let i = 0; i < changes; i++) change(now.root, random, step * 10 + i);
      const wanted = picture(now.root);
      trouble();
      // A save whose response was lost may have succeeded.
      possible = (await ends(now.kept.save(null))) ? [wanted] : [...possible, wanted];
      calm();
      if (random.below(3) > 0) continue;
      // Start on another machine or restart on the same one, after attempts that may be
      // interrupted.
      const machine = `machine${random.below(3)}`;
      const isSame = now.root.endsWith(machine);
      for (let tries = 0; tries < 2; tries++) {
        trouble();
        await ends(folder(machine).start());
      }
      calm();
      const next = folder(machine);
      await next.start();
      expect(isSame ? [wanted] : possible).toContainEqual(picture(next.root));
      if (!isSame) await expect(now.kept.save(null)).rejects.toThrow('another machine');
      // After a restart on the same machine, unsaved changes still exist only there.
      if (!isSame) possible = [picture(next.root)];
      now = next;
    }
  });
});
