import { randomBytes } from 'node:crypto';
import { encodeBase32, limits, truncateForMessage } from '../../../base/index.ts';
import {
  encodeEtcdRole,
  encodeEtcdUser,
  type ImportedAuth,
  isStorableAuthName,
} from '../../../core/tree/index.ts';
import { type SnapshotAuth, SnapshotFileError } from '../../../protocol/etcd/index.ts';
import { parseBcryptCost } from '../../../protocol/index.ts';

function checkLimit(what: string, value: number, max: number): void {
  if (value > max)
    throw new SnapshotFileError(
      `${what} is ${value}, but the limit is ${max}; change it in etcd and take another snapshot`,
    );
}

const quoteName = (name: string): string => JSON.stringify(truncateForMessage(name));

/**
 * Returns `null` if the snapshot has no users or roles.
 *
 * @throws SnapshotFileError if they exceed a limit.
 */
export function toImportedAuth({
  isEnabled,
  revision,
  users,
  roles,
}: SnapshotAuth): ImportedAuth | null {
  if (!isEnabled && users.length + roles.length === 0) return null;
  checkLimit(
    'the number of users or roles',
    Math.max(users.length, roles.length),
    limits.etcdUsersOrRolesMax,
  );
  let totalBytes = 0;
  for (const record of [...users, ...roles]) {
    const isUser = 'roles' in record;
    const invalid = [record.name, ...(isUser ? record.roles : [])].find(
      (name) => !isStorableAuthName(name),
    );
    if (invalid !== undefined)
      throw new SnapshotFileError(
        `the name ${quoteName(invalid)} is too long or has a byte order mark; replace it in etcd`,
      );
    const { length } = isUser ? encodeEtcdUser(record) : encodeEtcdRole(record);
    checkLimit(`the size of ${quoteName(record.name)}`, length, limits.etcdAuthFileBytesMax);
    totalBytes += length;
  }
  checkLimit('the size of all users and roles', totalBytes, limits.etcdImportAuthBytesMax);
  for (const { name, passwordHash } of users)
    checkLimit(
      `the bcrypt cost of ${quoteName(name)}`,
      parseBcryptCost(passwordHash ?? '') ?? 0,
      limits.bcryptCostMax,
    );
  return { revision, tokenKey: isEnabled ? encodeBase32(randomBytes(30)) : null, users, roles };
}
