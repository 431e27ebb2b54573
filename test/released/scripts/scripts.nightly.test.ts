// Runs every row on the releases, and with the client of one release and the node of another.
import { describe } from 'vitest';
import { pickNightly } from '../selection.ts';
import { findReleases, rows, testAgainst, testMixed, versions } from './table.ts';

for (const version of versions) {
  const selected = rows.filter((row, i) => pickNightly(findReleases(row), i).includes(version));
  if (selected.length > 0)
    describe(`as on ${version}, also with only its client or its node`, () =>
      testMixed(selected, version));
}

// `scripts.test.ts` omits these, and no release can run them yet.
testAgainst(
  rows.filter(({ isSlow, since }) => isSlow && since === 'next'),
  () => [],
);
