// Formats the users and roles that etcdctl manages.
import { escapeControls } from '../../../base/index.ts';
import { type EtcdAuth, formatEtcdPermission, rootName } from '../../../core/tree/index.ts';
import type { Json } from '../../kit/output/output.ts';
import { formatTable } from '../../kit/output/table.ts';

export const toEtcdAuthJson = ({ users, roles }: EtcdAuth): Json[] => [
  ...Array.from(users, (user) => ({
    user: user.name,
    roles: user.roles,
    hasPassword: Boolean(user.passwordHash),
  })),
  ...Array.from(roles, (role) => ({ role: role.name, permissions: role.permissions })),
];

export function formatEtcdAuthTables({ users, roles }: EtcdAuth): string[] {
  const userRows = Array.from(users, (user) => [
    user.name,
    user.passwordHash ? 'yes' : 'no',
    user.roles.join(', ') || '-',
  ]);
  const roleRows = [...roles].flatMap(({ name, permissions }) => {
    const [first = '-', ...more] =
      name === rootName ? ['everything'] : permissions.map(formatEtcdPermission);
    return [[name, first], ...more.map((text) => ['', text])];
  });
  return [
    [['ETCD USER', 'PASSWORD', 'ROLES'], ...userRows],
    [['ETCD ROLE', 'PERMISSIONS'], ...roleRows],
  ]
    .filter((rows) => rows.length > 1)
    .map((rows) => formatTable(rows.map((row) => row.map((cell) => escapeControls(cell)))));
}
