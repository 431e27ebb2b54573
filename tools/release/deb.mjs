import { chmodSync, cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { top } from '../files.mjs';
import { findSourceDate } from './archive.mjs';
import { run } from './run.mjs';
import { glibcVersionMin, installDirectory, programs } from './targets.mjs';

const units = ['doozerd.service', 'doozer-gateway.service'];
const settingsFile = '/etc/doozer/doozerd.env';

/** Builds the Debian package of `tree`, and returns its path. */
export function writeDeb({ architecture, out, version, work }, tree) {
  const root = join(work, 'deb');
  const { description, man } = JSON.parse(readFileSync(join(tree, 'package.json'), 'utf8'));
  const place = (path) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  const copy = (from, to, mode) => {
    cpSync(from, place(to));
    chmodSync(place(to), mode);
  };
  const link = (inTree, path) => symlinkSync(`${installDirectory}/${inTree}`, place(path));

  cpSync(tree, place(installDirectory), { recursive: true });
  for (const name of programs) link(`bin/${name}`, `/usr/bin/${name}`);
  for (const page of man) link(page, `/usr/share/man/man${page.at(-1)}/${basename(page)}`);
  const deploy = join(tree, 'docs', 'operations', 'deploy');
  for (const unit of units) copy(join(deploy, unit), `/lib/systemd/system/${unit}`, 0o644);
  copy(join(deploy, 'doozerd.env'), settingsFile, 0o600);
  copy(join(tree, 'LICENSE'), '/usr/share/doc/doozer/copyright', 0o644);
  for (const script of ['postinst', 'prerm', 'postrm'])
    copy(join(top, 'tools', 'release', 'debian', script), `/DEBIAN/${script}`, 0o755);
  writeFileSync(place('/DEBIAN/conffiles'), `${settingsFile}\n`);

  const fields = {
    Package: 'doozer',
    // A tilde sorts a pre-release before its release.
    Version: version.replace('-', '~'),
    Architecture: architecture.name,
    Maintainer: 'The doozer authors',
    'Installed-Size': Number.parseInt(run('du', ['-sk', '--apparent-size', root]), 10),
    Depends: `libc6 (>= ${glibcVersionMin})`,
    Section: 'database',
    Priority: 'optional',
    Description: `coordination service and replacement for etcd\n ${description}`,
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  writeFileSync(place('/DEBIAN/control'), lines.join(''));

  const file = join(out, `doozer_${version}_${architecture.name}.deb`);
  const env = { SOURCE_DATE_EPOCH: String(findSourceDate()) };
  // Older versions of dpkg cannot read Ubuntu's default compression.
  run('dpkg-deb', ['--root-owner-group', '-Zxz', '--build', root, file], { env });
  return file;
}
