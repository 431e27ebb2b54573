// Runs the checks of the stored samples. They use the ports recorded in the data, so all checks of
// a tier are in one test file.
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, it, onTestFinished } from 'vitest';
import { releases } from '../../firedrills/support/released.ts';
import { SampleSandbox } from './sample-support.ts';
import { checks as earlierChecks } from './samples.ts';
import { checks as checksOf040 } from './samples-0.4.ts';
import { checks as checksOf050 } from './samples-0.5.ts';
import { checks as etcdChecksOf050 } from './samples-0.5-etcd.ts';
import { checks as checksOf060 } from './samples-0.6.ts';
import { Sandbox } from './support.ts';

/** From 0.4.0, these are in `large-folders.tgz`. */
const large = [
  ...[
    'full',
    'lone',
    'upgraded',
    'large',
    'changes',
    'rejoined',
    'lost',
    'gaps',
    'expected-large-etcd.json',
  ],
  ...['mirror', 'mirror-source', 'cut-over-source'],
  ...['first.etcd', 'second.etcd', 'restored.etcd', 'importing.etcd'],
];

const position = (version) => releases.findIndex((release) => release.version === version);
const isLatest = (version) => version === releases.at(-1).version;
const isSplit = (version) => position(version) >= position('0.4.0');

/** The small samples of the latest release, and the snapshot and log of each release up to 0.3.0. */
function isQuick(version, { isSlow, needs }) {
  if (isLatest(version)) return !isSlow && !needs.some((name) => large.includes(name));
  return !isSplit(version) && needs.includes('lone');
}

function unpack(version, tier) {
  const samples = new Sandbox();
  if (tier === 'quick' && !isLatest(version))
    return samples.unpack(version, 'folders.tgz', ['*lone*']);
  samples.unpack(version);
  return tier === 'nightly' && isSplit(version)
    ? samples.unpack(version, 'large-folders.tgz')
    : samples;
}

/** @param tier  `quick` or `nightly`. Each check belongs to one of them. */
export function describeSamples(tier) {
  for (const { version } of releases) {
    const checks = [
      ...earlierChecks,
      ...checksOf040,
      ...checksOf050,
      ...etcdChecksOf050,
      ...checksOf060,
    ].filter(
      (check) =>
        position(version) >= position(check.since) &&
        isQuick(version, check) === (tier === 'quick'),
    );
    if (checks.length === 0) continue;
    describe(`the data of ${version}`, () => {
      let samples;
      beforeAll(() => {
        samples = unpack(version, tier);
      }, 300_000);
      afterAll(() => samples.remove());

      for (const { title, needs, env = {}, isSkipped = false, run } of checks) {
        it.skipIf(isSkipped)(title, { timeout: 180_000 }, async () => {
          const sandbox = new SampleSandbox(version);
          onTestFinished(() => sandbox.remove());
          sandbox.env = env;
          const names = readdirSync(samples.folder, { withFileTypes: true })
            .filter((entry) => entry.isFile() || needs.includes(entry.name))
            .map(({ name }) => samples.path(name));
          execFileSync('cp', ['-Rp', ...names, sandbox.folder]);
          await run(sandbox);
        });
      }
    });
  }
}
