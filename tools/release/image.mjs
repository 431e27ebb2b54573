// The image that stands in for etcd's. Unlike docs/operations/deploy/Containerfile, it runs as root and
// sets no option of the node, because kubeadm's flags and host directories decide those.
import { chmodSync, cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { addToInventory } from './inventory.mjs';
import { writeOciArchive } from './oci.mjs';
import { copySystemLibraries } from './runtime.mjs';
import { installDirectory, nodeOptions, programs } from './targets.mjs';

const binDirectory = '/usr/local/bin';
const systemFiles = {
  '/etc/passwd': 'root:x:0:0:root:/root:/sbin/nologin\n',
  '/etc/group': 'root:x:0:\n',
  '/etc/nsswitch.conf': 'hosts: files dns\n',
};

/** Builds the image of `tree`, and returns the path of its archive. */
export function writeImage(build, tree) {
  const { architecture, out, version, work } = build;
  const root = join(work, 'image');
  const write = (path, text, mode = 0o644) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode });
  };
  cpSync(tree, join(root, installDirectory), { recursive: true });
  addToInventory(join(root, installDirectory), copySystemLibraries(build, tree, root));
  for (const name of programs) write(`${binDirectory}/${name}`, launcher(name), 0o755);
  write(`${binDirectory}/etcd`, launcher('doozer-etcd'), 0o755);
  for (const [path, text] of Object.entries(systemFiles)) write(path, text);
  for (const [path, mode] of Object.entries({ root: 0o700, tmp: 0o1777 })) {
    mkdirSync(join(root, path));
    chmodSync(join(root, path), mode);
  }

  const file = join(out, `doozer-etcd-${version}-linux-${architecture.name}.oci.tar`);
  writeOciArchive(file, {
    root,
    architecture: architecture.name,
    // kubeadm appends "/etcd" to the repository that it is given.
    name: `localhost/doozer/etcd:${version}`,
    config: {
      Cmd: [`${binDirectory}/etcd`],
      Env: [
        `PATH=${binDirectory}:${installDirectory}/runtime/bin`,
        `NODE_OPTIONS=${nodeOptions}`,
        // This directory is writable even if the root is not.
        'DOOZER_NODE_URI_FILE=/dev/shm/doozer-uri',
      ],
      ExposedPorts: { '2379/tcp': {}, '2380/tcp': {} },
      WorkingDir: '/',
      Labels: {
        'org.opencontainers.image.title': 'doozer',
        'org.opencontainers.image.version': version,
      },
    },
  });
  return file;
}

/** The image has no shell for the launchers of the tree. */
const launcher = (name) =>
  `#!${installDirectory}/runtime/bin/node\nrequire('${installDirectory}/bin/${name}.js');\n`;
