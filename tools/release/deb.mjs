import { chmodSync, cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { top } from '../lib/files.mjs';
import { findSourceDate } from './archive.mjs';
import { noticesName } from './inventory.mjs';
import { run } from './run.mjs';
import { listSystemLibraries } from './runtime.mjs';
import { gccLibraries, glibcVersionMin, programs } from './targets.mjs';

const treeDirectory = '/usr/lib/doozer';
const docDirectory = '/usr/share/doc/doozer';
const units = ['doozerd.service', 'doozer-gateway.service'];
const settingsFile = '/etc/doozer/doozerd.env';

const description = `coordination service and replacement for etcd
 doozer is a small, consistent and highly available store for configuration,
 locks, leader election and service discovery. It also serves the API of etcd.
 .
 This package includes its own copy of Node.js.`;

/** Builds the Debian package of `tree`, and returns its path. */
export function writeDeb({ architecture, isTest, out, version, work }, tree) {
  const root = join(work, 'deb');
  const place = (path) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  const copy = (from, to, mode) => {
    cpSync(from, place(to));
    chmodSync(place(to), mode);
  };
  const link = (target, path) => symlinkSync(relative(dirname(path), target), place(path));
  const compress = (path, data) => writeFileSync(place(`${path}.gz`), gzipSync(data, { level: 9 }));
  const read = (path) => readFileSync(join(tree, path), 'utf8');
  const debianFile = (name) => join(top, 'tools', 'release', 'debian', name);
  // A tilde sorts a pre-release before its release.
  const debianVersion = version.replace('-', '~').replaceAll('-', '.');
  const maintainer = findMaintainer();

  cpSync(tree, place(treeDirectory), { recursive: true });
  for (const name of programs) link(`${treeDirectory}/bin/${name}`, `/usr/bin/${name}`);
  for (const page of JSON.parse(read('package.json')).man)
    compress(`/usr/share/man/man${page.at(-1)}/${basename(page)}`, read(page));
  compress('/usr/share/man/man8/doozer-etcd.8', readFileSync(debianFile('doozer-etcd.8')));
  const deploy = join(tree, 'docs', 'operations', 'deploy');
  for (const unit of units) copy(join(deploy, unit), `/usr/lib/systemd/system/${unit}`, 0o644);
  copy(join(deploy, 'doozerd.env'), settingsFile, 0o600);

  const licences = ['LICENSE', noticesName, 'dist/lib/LICENSES.txt', 'dist/lib/ui/LICENSES.txt'];
  writeFileSync(place(`${docDirectory}/copyright`), licences.map(read).join('\n'));
  compress(`${docDirectory}/changelog`, formatChangelog(debianVersion, maintainer));
  compress(`${docDirectory}/NEWS`, read('CHANGELOG.md'));
  link(`${treeDirectory}/docs`, `${docDirectory}/manual`);
  copy(debianFile('lintian-overrides'), '/usr/share/lintian/overrides/doozer', 0o644);

  const libraries = listSystemLibraries(architecture, tree).map(
    (name) => gccLibraries[name].debian,
  );
  const fields = {
    Package: 'doozer',
    Version: debianVersion,
    Architecture: architecture.name,
    Maintainer: maintainer,
    'Installed-Size': Number.parseInt(run('du', ['-sk', '--apparent-size', root]), 10),
    Depends: [`libc6 (>= ${glibcVersionMin})`, ...libraries].join(', '),
    Section: 'database',
    Priority: 'optional',
    Description: description,
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  writeFileSync(place('/DEBIAN/control'), lines.join(''));
  writeFileSync(place('/DEBIAN/conffiles'), `${settingsFile}\n`);
  const files = run('find', ['usr', '-type', 'f'], { cwd: root }).trimEnd().split('\n').sort();
  writeFileSync(place('/DEBIAN/md5sums'), run('md5sum', files, { cwd: root }));
  for (const script of ['postinst', 'prerm', 'postrm'])
    copy(debianFile(script), `/DEBIAN/${script}`, 0o755);

  const file = join(out, `doozer_${version}_${architecture.name}.deb`);
  const env = { SOURCE_DATE_EPOCH: String(findSourceDate()) };
  // Older versions of dpkg cannot read Ubuntu's default compression. xz takes minutes.
  const compression = isTest ? ['-Zgzip', '-z1'] : ['-Zxz'];
  run('dpkg-deb', ['--root-owner-group', ...compression, '--build', root, file], { env });
  return file;
}

/** Debian requires an address, and the project has none but those of its commits. */
function findMaintainer() {
  try {
    const address =
      process.env.DEBEMAIL || run('git', ['log', '-1', '--format=%ae'], { cwd: top }).trim();
    return /<.*>/.test(address) ? address : `The doozer authors <${address}>`;
  } catch (error) {
    throw new Error(`the package needs its maintainer's address; set DEBEMAIL (${error.message})`);
  }
}

function formatChangelog(version, maintainer) {
  const date = new Date(findSourceDate() * 1000).toUTCString().replace('GMT', '+0000');
  return `doozer (${version}) unstable; urgency=medium

  * NEWS.gz lists the changes of each release.

 -- ${maintainer}  ${date}
`;
}
