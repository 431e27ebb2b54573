// The versions, architectures and paths that all artefacts share.

export const nodeVersion = '24.16.0';
/** The oldest C library on which the tarball and the Debian package run. */
export const glibcVersionMin = '2.28';
/** The C library of the image. Later builds of it need x86-64-v3. */
export const imageGlibcVersion = '2.34';

/** Where the Debian package and the image have the tree. */
export const installDirectory = '/opt/doozer';
export const programs = ['doozer', 'doozerd', 'doozer-etcd'];
/** On Node 24 and later, garbage collection on a busy node takes three times as long without this. */
export const nodeOptions = '--max-semi-space-size=16';

/** Without `nodeBuild`, the latest build of `nodeVersion` is verified only against conda-forge's index. */
export const architectures = {
  amd64: {
    name: 'amd64',
    npmCpu: 'x64',
    condaPlatform: 'linux-64',
    triple: 'x86_64-conda-linux-gnu',
    loader: '/lib64/ld-linux-x86-64.so.2',
    nodeBuild: {
      name: 'h3d65ac4_0',
      sha256: 'a29ceb68173908a975fe5661b187b916be549bf89aa1b503d833333201a73b7e',
    },
  },
  arm64: {
    name: 'arm64',
    npmCpu: 'arm64',
    condaPlatform: 'linux-aarch64',
    triple: 'aarch64-conda-linux-gnu',
    loader: '/lib/ld-linux-aarch64.so.1',
  },
};
