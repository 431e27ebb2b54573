// Every stored sample opens completely. The samples record their ports, so all are in this one file.
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { rejectUnknownOptions } from '../support/options.ts';
import { hasPrograms } from '../support/programs.ts';
import { isNightly, isQuick, pickShare } from '../support/scale.ts';
import { eventually } from '../support/until.ts';
import { findRelease, isTonight, releases } from './releases.ts';
import { RollingUpgrade } from './rolling-upgrade.ts';
import { isStable, SampleSandbox } from './sample-support.ts';
import { checks as earlierChecks } from './samples.ts';
import { checks as checksOf040 } from './samples-0.4.ts';
import { checks as checksOf050 } from './samples-0.5.ts';
import { checks as etcdChecksOf050 } from './samples-0.5-etcd.ts';
import { checks as checksOf060 } from './samples-0.6.ts';
import { checks as checksOf070 } from './samples-0.7.ts';
import { checks as runChecksOf070 } from './samples-0.7-runs.ts';
import { checks as checksOf080 } from './samples-0.8.ts';
import { checks as agentChecksOf080 } from './samples-0.8-agents.ts';
import { checks as checksOf090 } from './samples-0.9.ts';
import { checks as checksOf0100 } from './samples-0.10.ts';
import { checks as checksOf0110 } from './samples-0.11.ts';
import { connectReleased, Sandbox } from './support.ts';

const allChecks = [
  ...earlierChecks,
  ...checksOf040,
  ...checksOf050,
  ...etcdChecksOf050,
  ...checksOf060,
  ...checksOf070,
  ...runChecksOf070,
  ...checksOf080,
  ...agentChecksOf080,
  ...checksOf090,
  ...checksOf0100,
  ...checksOf0110,
];
const checkOptions = ['title', 'since', 'needs', 'programs', 'env', 'isMain', 'isSlow', 'run'];
for (const check of allChecks) rejectUnknownOptions(check, checkOptions);

/** From 0.4.0, these are in `large-folders.tgz`. */
const large = [
  ...['full', 'lone', 'upgraded', 'large', 'changes', 'rejoined', 'lost', 'gaps', 'quotas', 'jobs'],
  ...['mirror', 'mirror-source', 'cut-over-source', 'expected-large-etcd.json'],
  ...['first.etcd', 'second.etcd', 'restored.etcd', 'importing.etcd'],
];

const isSince = (release, since) =>
  releases.indexOf(release) >= releases.indexOf(findRelease(since));
const isLarge = (release, { needs }) =>
  isSince(release, '0.4.0') && needs.some((name) => large.includes(name));

/** From 0.8.0, a release repeats only these samples of the formats up to 0.7.0. */
const repeated = ['29146', '29147', '29148', 'lone'];

function hasSamples(release, { needs, since = '0.1.0' }) {
  if (!isSince(release, since)) return false;
  if (!isSince(release, '0.8.0') || isSince(findRelease(since), '0.8.0')) return true;
  return needs.length > 0 && needs.every((name) => repeated.includes(name));
}

const sampledChecks = pickShare(allChecks, 3);

function isSelected(release, check) {
  const isLatest = release === releases.findLast((other) => hasSamples(other, check));
  if ((isNightly && isLatest) || isTonight(release)) return true;
  if (isQuick) return isLatest && check.isMain;
  if (check.isMain) return true;
  if (check.isSlow || isLarge(release, check)) return false;
  return isLatest && (release === releases.at(-1) || sampledChecks.includes(check));
}

function unpack(release, checks) {
  const samples = new Sandbox();
  // The archives unpack to gigabytes, of which most runs need one sample.
  const select = (some) => (some.every(({ needs }) => needs.includes('lone')) ? ['*lone*'] : []);
  samples.unpack(release.version, 'folders.tgz', select(checks));
  const largeChecks = checks.filter((check) => isLarge(release, check));
  if (largeChecks.length > 0)
    samples.unpack(release.version, 'large-folders.tgz', select(largeChecks));
  return samples;
}

for (const release of releases) {
  const checks = allChecks.filter(
    (check) => hasSamples(release, check) && isSelected(release, check),
  );
  if (checks.length === 0) continue;
  describe(`the data of ${release.version}`, () => {
    let samples;
    beforeAll(() => {
      samples = unpack(release, checks);
    });
    afterAll(() => samples.remove());

    for (const { title, needs, programs = [], env = {}, run } of checks) {
      it.runIf(hasPrograms(...programs))(title, async () => {
        const sandbox = new SampleSandbox(release.version);
        onTestFinished(() => sandbox.remove());
        sandbox.env = { ...env };
        const names = readdirSync(samples.folder, { withFileTypes: true })
          .filter((entry) => entry.isFile() || needs.includes(entry.name))
          .map(({ name }) => samples.path(name));
        execFileSync('cp', ['-Rp', ...names, sandbox.folder]);
        await run(sandbox);
      });
    }
  });
}

it('a cluster of the latest release that never ran finish-upgrade is upgraded node by node @slow', async () => {
  const sandbox = new SampleSandbox('0.3.0').unpack('0.3.0', 'folders.tgz', [
    '*2914[678]*',
    '*expected-*',
  ]);
  onTestFinished(() => sandbox.remove());
  const ports = [29146, 29147, 29148];
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const line = (i) =>
    `doozerd -c released -l ${addresses[i]} -w false -timeout 600 --data-dir ${ports[i]}`;
  const upgrade = new RollingUpgrade(sandbox, addresses, line);
  for (const i of ports.keys()) upgrade.start(i, 'released');
  const released = await connectReleased(sandbox.install('released'), addresses);
  onTestFinished(() => released.close());
  await eventually(async () => expect((await released.admin.health()).upgradeWaits).toBe(true));

  await upgrade.run({ isUnfinished: true });
  const isStored = (file) => isStable(file) && !file.startsWith('/upgrade/');
  for (const address of addresses)
    await sandbox.expectFiles(await sandbox.client(address), 'released', isStored);
});
