import type { Drill } from '../run.ts';
import { testDeb } from './deb.ts';
import { testImage } from './image.ts';
import { Site } from './site.ts';
import { testTarball } from './tarball.ts';

export const drill: Drill = async (scratch, reporter) => {
  const site = await Site.create(scratch, 1);
  reporter.log('the checksums of the release match');
  await site.withMachines((machine) => testImage(machine, reporter));
  await site.withMachines((machine) => testDeb(machine, reporter));
  await site.withMachines((machine) => testTarball(site, machine, reporter));
};
