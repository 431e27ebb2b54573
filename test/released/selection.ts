// Selects the releases that each tier tests. README.md has the resulting table.
import { releases } from '../../firedrills/support/released.ts';
import { newestVersion } from '../../src/core/tree/index.ts';
import { isNightly } from '../support/scale.ts';

export const latest = releases.at(-1);

/** The latest release after which `finish-upgrade` has something to do. It may be `latest`. */
export const latestToFinish = releases.findLast(
  ({ behaviourVersion }) => behaviourVersion < newestVersion,
);

/**
 * Returns the candidates that only the nightly tier tests: the one whose turn it is according to
 * `RELEASE_TURN`, or all of them without that variable. Successive rows get successive candidates.
 */
export function pickNightly<T>(candidates: readonly T[], row = 0): readonly T[] {
  if (!isNightly) return [];
  const seed = process.env['RELEASE_TURN'];
  return candidates.filter(
    (_, i) => seed === undefined || i === (Number(seed) + row) % candidates.length,
  );
}

/** Returns the releases in `always`, and those of the others that this night tests, oldest first. */
export function pickReleases(...always) {
  const others = pickNightly(releases.filter((release) => !always.includes(release)));
  return releases.filter((release) => always.includes(release) || others.includes(release));
}
