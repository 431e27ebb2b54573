// Compares the etcd users of a node with `expected-users-auth.txt`.
import { expect } from 'vitest';

const fromBase64 = (text = '') => Buffer.from(text, 'base64').toString();

/** Formats a permission as `etcdctl role get` does. */
function formatRange(permission) {
  const [key, end] = [permission.key, permission.range_end].map(fromBase64);
  if (end === '') return `\t${key}`;
  if (key === '' && end === '\0') return '\t[, <open ended> (prefix )';
  if (end === '\0') return `\t[${key}, <open ended>`;
  const isPrefix = key.endsWith('/') && end === `${key.slice(0, -1)}0`;
  return `\t[${key}, ${end})${isPrefix ? ` (prefix ${key})` : ''}`;
}

/** Compares the users and roles, and verifies that they are enforced. */
export async function expectUsers(sandbox, port) {
  const root = await sandbox.openEtcd(port, 'released-root');
  const lines = [];
  for (const name of (await root.call('auth/user/list', {})).users) {
    const { roles } = await root.call('auth/user/get', { name });
    lines.push(`User: ${name}`, `Roles: ${roles.join(' ')}`);
  }
  for (const role of (await root.call('auth/role/list', {})).roles) {
    const { perm = [] } = await root.call('auth/role/get', { role });
    // Releases up to 0.5.0 did not list the permission that the root role implies.
    const isListed = role !== 'root' || !['0.4.0', '0.5.0'].includes(sandbox.version);
    const allBut = (type) =>
      perm.filter(({ permType = 'READ' }) => permType !== type && isListed).map(formatRange);
    lines.push(`Role ${role}`, 'KV Read:', ...allBut('WRITE'), 'KV Write:', ...allBut('READ'));
  }
  expect(lines).toEqual(sandbox.lines('expected-users-auth.txt'));
  for (const suffix of ['', '-2']) {
    const alice = await sandbox.openEtcd(port, `password${suffix}`, `alice${suffix}`);
    const read = (key) => alice.call('kv/range', { key: btoa(key) });
    expect((await read(`/shared${suffix}`)).count).toBe('1');
    await expect(read('/before-users')).rejects.toThrow('permission denied');
  }
  return root;
}
