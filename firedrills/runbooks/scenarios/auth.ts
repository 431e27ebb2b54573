import type { Cluster } from '../../support/etcd/cluster.ts';
import {
  bootstrap,
  callGateway,
  expectError,
  replace,
  restoreAll,
  type Scenarios,
} from './procedures.ts';

const root = { name: 'root', password: 'root-password' };
const app = 'app:app-password';
/** Every `etcdctl` logs in, so the default cost would dominate the drill's CPU time. */
const cheapLogins = { 'bcrypt-cost': '4' };
const tokenCount = 30;

/** Creates `root`, and a user `app` that may use the prefix `app/`. */
export async function enableAuth(cluster: Cluster): Promise<void> {
  const user = `${root.name}:${root.password}`;
  const commands = [
    `user add ${user}`,
    'role add root',
    'user grant-role root root',
    `user add ${app}`,
    'role add app',
    'role grant-permission app --prefix readwrite app/',
    'user grant-role app app',
    'auth enable',
  ];
  for (const command of commands) await cluster.etcdctl(command.split(' '));
  cluster.clientFlags['user'] = user;
  await cluster.write();
}

async function expectPermissions(cluster: Cluster): Promise<void> {
  for (const member of cluster.running) {
    await cluster.etcdctl(['put', 'app/key', 'value', `--user=${app}`], [member]);
    await expectError(cluster.read(member, `--user=${app}`), /permission denied/);
    await expectError(cluster.read(member, '--user='), /user name is empty/);
  }
}

export const auth: Scenarios = {
  async 'auth-and-replace'(cluster, a) {
    await bootstrap(cluster, cheapLogins);
    await enableAuth(cluster);
    await replace(cluster, a);
    await expectPermissions(cluster);
  },

  async 'auth-and-restore'(cluster, a) {
    await bootstrap(cluster, cheapLogins);
    await enableAuth(cluster);
    await restoreAll(cluster, await cluster.saveSnapshot(a));
    await cluster.startAndWait(...cluster.founders);
    await expectPermissions(cluster);
  },

  async 'revoke-and-disable'(cluster, a) {
    await bootstrap(cluster, cheapLogins);
    await enableAuth(cluster);
    const get = ['get', 'app/key', `--user=${app}`];
    await cluster.etcdctl(['user', 'revoke-role', 'app', 'app'], [a]);
    await expectError(cluster.etcdctlOnce(get, [a]), /permission denied/);
    await cluster.etcdctl(['user', 'delete', 'app'], [a]);
    await expectError(cluster.etcdctlOnce(get, [a]), /authentication failed/);
    await cluster.etcdctl(['auth', 'disable']);
    cluster.clientFlags = {};
  },

  async 'migrate-with-old-tokens'(cluster, a) {
    cluster.setFlags(cheapLogins);
    for (const member of cluster.founders) member.start(['etcd']);
    await cluster.startAndWait();
    await enableAuth(cluster);
    const logIn = async (): Promise<string> =>
      JSON.parse(await callGateway(a, 'auth/authenticate', root)).token;
    const tokens = await Promise.all(Array.from({ length: tokenCount }, logIn));
    await restoreAll(cluster, await cluster.saveSnapshot(a));
    await cluster.startAndWait(...cluster.founders);
    // etcd checks a token only once its log has reached the index in that token.
    const [request, valid] = [{ key: btoa('any') }, await logIn()];
    const indexMax = Math.max(...tokens.map((token) => Number(token.split('.')[1])));
    for (let i = 0; i < indexMax; i++) await callGateway(a, 'kv/put', request, valid);
    for (const token of tokens)
      await expectError(callGateway(a, 'kv/range', request, token), /invalid auth token/);
    await expectPermissions(cluster);
  },
};
