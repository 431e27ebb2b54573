import { onTestFinished } from 'vitest';
import { EtcdNode, type GrpcClient } from '../support.ts';

export async function startNode(options = {}, overrides = {}): Promise<EtcdNode> {
  const node = await EtcdNode.start(options, { etcdBcryptCost: 4, ...overrides });
  onTestFinished(() => node.stop());
  return node;
}

export const appKeys = { key: '/app/', rangeEnd: '/app0' };

/** Adds `root`, and `alice` with a role for `appKeys`. Each password is the name followed by `-pw`. */
export async function addUsers(client: GrpcClient): Promise<void> {
  await client.call('roleAdd', { name: 'app' });
  await client.call('roleGrantPermission', {
    name: 'app',
    perm: { permType: 'READWRITE', ...appKeys },
  });
  for (const [user, role] of Object.entries({ root: 'root', alice: 'app' })) {
    await client.call('userAdd', { name: user, password: `${user}-pw` });
    await client.call('userGrantRole', { user, role });
  }
}

/** Returns the client, logged in as `root`. */
export async function enableAuth(client: GrpcClient): Promise<GrpcClient> {
  await addUsers(client);
  await client.call('authEnable');
  return client.logIn('root', 'root-pw');
}
