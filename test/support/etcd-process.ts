import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  planMember,
  toInitialFlags,
  toRestoreArguments,
  toServerArguments,
} from '../../firedrills/support/etcd/launch.ts';
import { runTool } from '../../firedrills/support/etcd/tools.ts';
import { isEtcdBefore } from '../../firedrills/support/etcd/version.ts';
import { Scratch } from '../../firedrills/support/processes.ts';
import { Program } from '../../firedrills/support/programs.ts';
import { until } from './until.ts';

export { etcdVersion } from '../../firedrills/support/etcd/version.ts';

/**
 * Starts a real etcd with one member, restored from the file `snapshot` if given. Its data is in
 * memory if possible, because it syncs every write.
 */
export async function startEtcd(
  snapshot?: string,
): Promise<{ address: string; stop: () => Promise<void> }> {
  const scratch = new Scratch(existsSync('/dev/shm') ? '/dev/shm' : tmpdir());
  const stop = () => scratch.cleanUp();
  try {
    const member = await planMember('default', join(scratch.folder, 'data'));
    const flags = toInitialFlags(member, [member]);
    if (snapshot !== undefined) {
      const tool = isEtcdBefore('3.5') ? 'etcdctl' : 'etcdutl';
      await runTool(tool, toRestoreArguments(member, snapshot, flags));
    }
    const args = toServerArguments(member, { ...flags, 'bcrypt-cost': '4' });
    const etcd = new Program(scratch, 'etcd', ['etcd', ...args], { isTethered: true });
    const isServing = () => {
      etcd.expectRunning();
      const request = { method: 'POST', body: '{"key":"YQ=="}' };
      return fetch(`${member.clientUrl}/v3/kv/range`, request).then(
        // With authentication, the request lacks a user name.
        ({ ok, status }) => ok || status === 400,
        () => false,
      );
    };
    await until(isServing, 'etcd to start', 25);
    return { address: new URL(member.clientUrl).host, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
