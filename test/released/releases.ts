// The releases whose stored data the tests open.
import { latestRelease } from '../../firedrills/support/released.ts';
import { isNightly } from '../support/scale.ts';

/** Oldest first. The commit is the name of the release's directory. */
export const releases = [
  { version: '0.1.0', commit: 'f57724b' },
  { version: '0.2.0', commit: 'aa046db' },
  { version: '0.3.0', commit: '3ff663f' },
  { version: '0.4.0', commit: 'b92d714' },
  { version: '0.5.0', commit: 'f467700' },
  { version: '0.6.0', commit: 'ab558d5' },
  { version: '0.7.0', commit: 'e07c41b' },
  { version: '0.8.0', commit: '9fe379f' },
  { version: '0.9.0', commit: '5074354' },
  { version: '0.10.0', commit: '32b72b9' },
  latestRelease,
];

export const findRelease = (version: string) =>
  releases.find((release) => release.version === version);

/** Returns true if tonight's run opens all samples of `release`. The earlier releases take turns. */
export function isTonight(release): boolean {
  if (!isNightly) return false;
  const turn = process.env['RELEASE_TURN'];
  if (turn === undefined || release === latestRelease) return true;
  return release === releases[Number(turn) % (releases.length - 1)];
}
