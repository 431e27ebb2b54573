// Prepares the packages and the network of the deployment.
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Network } from '../support/network.ts';
import { UsageError } from '../support/options.ts';
import { type Scratch, top } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import { installArchive, installRelease, latestRelease } from '../support/released.ts';
import { exitWithParent } from '../support/run-inside.ts';
import { Lan, portCount, productionSubnet } from './lan.ts';
import { type Packages, Site } from './site.ts';

/**
 * `name` is the version of the latest release or a file from `npm pack`. Without it, this repository is packed.
 * The other package is the latest release. If that is the one under test, the other is this repository, except
 * with `isOtherReleased`.
 */
export async function installPackages(
  scratch: Scratch,
  name: string | null,
  { isOtherReleased = false } = {},
): Promise<Packages> {
  const [tested, other] = [join(scratch.folder, 'tested'), join(scratch.folder, 'other')];
  const installOwn = async (directory: string): Promise<string> => {
    mkdirSync(directory);
    await new Program(
      scratch,
      'pack',
      ['npm', 'pack', '--ignore-scripts', '--pack-destination', directory],
      { cwd: top },
    ).finish();
    return installArchive(top, directory, join(directory, readdirSync(directory)[0] ?? ''));
  };
  if (name === latestRelease.version) {
    return {
      tested: installRelease(top, tested),
      other: isOtherReleased ? installRelease(top, other) : await installOwn(other),
    };
  }
  if (name !== null && !(name.endsWith('.tgz') && existsSync(name)))
    throw new UsageError(
      `--package ${name}: must be ${latestRelease.version}, or a .tgz file from "npm pack"`,
    );
  return {
    tested: name === null ? await installOwn(tested) : installArchive(top, tested, name),
    other: installRelease(top, other),
  };
}

/** Returns a site without machines. The caller must run in the hub of `network`. */
export async function createSite(
  scratch: Scratch,
  network: string,
  packages: Packages,
): Promise<Site> {
  exitWithParent();
  const lan = new Lan(new Network(network, portCount, productionSubnet));
  const site = new Site(scratch, lan, packages);
  scratch.atEnd(
    async () =>
      void (await Promise.allSettled([...site.hosts.values()].map((host) => host.halt()))),
  );
  await lan.start(scratch, (name, from) => site.resolve(name, from));
  return site;
}
