import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isEtcdBefore } from '../../firedrills/support/etcd/version.ts';
import { findFreeAddresses } from './free-addresses.ts';
import { until } from './until.ts';

export { etcdVersion } from '../../firedrills/support/etcd/version.ts';

/**
 * Starts a real etcd with one member, restored from the file `snapshot` if given. Its data is in
 * memory if possible, because it syncs every write.
 */
export async function startEtcd(
  snapshot?: string,
): Promise<{ address: string; stop: () => Promise<void> }> {
  const directory = mkdtempSync(
    join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'doozer-etcd-'),
  );
  // The gateway dials the configured address, so port 0 does not work.
  const [address = '', peer] = await findFreeAddresses(2);
  const flags = {
    'bcrypt-cost': 4,
    'data-dir': join(directory, 'data'),
    'listen-client-urls': `http://${address}`,
    'advertise-client-urls': `http://${address}`,
    'listen-peer-urls': `http://${peer}`,
    'initial-advertise-peer-urls': `http://${peer}`,
    'initial-cluster': `default=http://${peer}`,
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  if (snapshot !== undefined) {
    const restore = args.filter((arg) => /^--(data|initial)/.test(arg));
    const tool = isEtcdBefore('3.5') ? 'etcdctl' : 'etcdutl';
    execFileSync(tool, ['snapshot', 'restore', snapshot, ...restore], { stdio: 'pipe' });
  }
  const child = spawn('etcd', args, { stdio: ['ignore', 'ignore', 'pipe'] });
  const exited = once(child, 'exit');
  let log = '';
  child.stderr.on('data', (chunk) => {
    log = `${log}${chunk}`.slice(-2000);
  });
  const stop = async () => {
    child.kill('SIGKILL');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  };
  const isServing = () => {
    if (child.exitCode !== null) throw new Error(`etcd exited: ${log}`);
    const request = { method: 'POST', body: '{"key":"YQ=="}' };
    return fetch(`http://${address}/v3/kv/range`, request).then(
      // With authentication, the request lacks a user name.
      ({ ok, status }) => ok || status === 400,
      () => false,
    );
  };
  try {
    await until(isServing, 'etcd to start', 25);
  } catch (error) {
    await stop();
    throw error;
  }
  return { address, stop };
}
