// Builds the load generators and installs Debian's packages of the other systems, once before any
// measurement.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runForOutput } from './processes.mjs';

const etcdClientPackages = ['etcd-client', 'golang-go', 'golang-etcd-server-dev'];
const zooKeeperPackages = ['zookeeper', 'default-jdk-headless'];
/** Where Debian installs Go sources and Java archives. */
const goPath = '/usr/share/gocode';
const javaPath = '/usr/share/java/*';

const fileOf = (name) => fileURLToPath(new URL(name, import.meta.url));
const has = (command, ...words) => spawnSync(command, words).status === 0;

/** Installs any missing packages, printing the command first. */
export async function installPeers({ etcd, peers, redis }) {
  const packages = [
    ...(etcd === null ? [] : etcdClientPackages),
    ...(etcd === 'etcd' && !has('etcd', '--version') ? ['etcd-server'] : []),
    ...(redis === 'redis-server' && !has(redis, '--version') ? [redis] : []),
    ...(peers ? zooKeeperPackages : []),
  ];
  const isInstalled = (name) => has('dpkg', '-s', name);
  const missing = packages.filter((name) => !isInstalled(name));
  if (missing.length === 0) return;
  const words = ['install', '-y', '--no-install-recommends', ...missing];
  console.error(`bench: apt-get ${words.join(' ')}`);
  await runForOutput('apt-get', words, { env: { DEBIAN_FRONTEND: 'noninteractive' } });
}

/**
 * @param {{ scratch: string, peers: boolean, load: 'go' | 'node' | null }} plan
 * @returns The command and display name of each load generator, keyed by system.
 */
export async function prepareLoadTools({ scratch, peers, load }) {
  const program = join(scratch, 'peerload');
  const hasGo = has('go', 'version');
  const withGo = load !== 'node' && hasGo;
  const withEtcd = hasGo && existsSync(join(goPath, 'src/go.etcd.io/etcd/clientv3'));
  if (load === 'go' && !withGo) throw new Error('--load go requires Go, which is not installed');
  if (hasGo) await buildGo(scratch, 'peerload', withEtcd);
  if (peers) await buildJava(scratch);
  return {
    doozer: withGo
      ? { name: 'peerload (Go)', command: program, words: ['target=doozer'] }
      : { name: 'frame-load (Node)', ...nodeProgram('frame-load') },
    native: { name: 'native-load (Node)', ...nodeProgram('native-load') },
    http: { name: 'http-load (Node)', ...nodeProgram('http-load') },
    dns: { name: 'dns-load (Node)', ...nodeProgram('dns-load') },
    watch: { name: 'watch-load (Node)', ...nodeProgram('watch-load') },
    ...(withEtcd && { etcd: { name: 'peerload (Go)', command: program, words: ['target=etcd'] } }),
    redis: { name: 'redis-load (Node)', ...nodeProgram('redis-load') },
    zookeeper: {
      name: 'ZkLoad (Java)',
      command: 'java',
      words: ['-Xmx1g', '-cp', `${scratch}:${javaPath}`, 'ZkLoad'],
    },
  };
}

const nodeProgram = (name) => ({
  command: process.execPath,
  words: [fileOf(`./programs/${name}.mjs`)],
});

/** Builds a program of the `peers` directory into `scratch`, and returns its path. */
export async function buildGo(scratch, name, withEtcd) {
  const [folder, program] = [fileOf(`./peers/${name}`), join(scratch, name)];
  const tags = withEtcd ? ['-tags', 'etcd'] : [];
  const env = { GO111MODULE: 'off', GOPATH: goPath, GOFLAGS: '' };
  await runForOutput('go', ['build', ...tags, '-o', program, '.'], { cwd: folder, env });
  return program;
}

async function buildJava(scratch) {
  const words = ['-proc:none', '-implicit:none', '-cp', javaPath, '-d', scratch];
  await runForOutput('javac', [...words, fileOf('./peers/ZkLoad.java')]);
  if (!existsSync(join(scratch, 'ZkLoad.class')))
    throw new Error('javac did not produce ZkLoad.class');
}
