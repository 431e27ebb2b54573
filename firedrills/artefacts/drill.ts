import { basename } from 'node:path';
import type { Drill } from '../run.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import { testDeb } from './deb.ts';
import { testImage } from './image.ts';
import { release, Site } from './site.ts';
import { testTarball } from './tarball.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'systemd-nspawn', 'lintian'],
  inAll: 'omitted',
  // Includes building a release and a Debian system.
  timeoutMs: () => 40 * minuteMs,
};

export const drill: Drill = async (scratch, reporter) => {
  const site = await Site.create(scratch, 1);
  reporter.log('the checksums of the release match');
  await site.withMachines((machine) => testImage(machine, reporter));
  await site.withMachines((machine) => testDeb(machine, reporter));
  await site.withMachines((machine) => testTarball(site, machine, reporter));
  await site.prepare(`lintian --fail-on error,warning release/${basename(release.deb)}`);
  reporter.result('lintian has no error or warning for the package');
};
