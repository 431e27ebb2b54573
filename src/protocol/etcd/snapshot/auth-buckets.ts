// Reads and writes the users and roles of an etcd database.
import { decodeUtf8, must, utf8 } from '../../../base/index.ts';
import type { EtcdRole, EtcdUser } from '../../../core/tree/index.ts';
import { permission, type UserOptions, userOptions } from '../auth-messages.ts';
import { encodeProtobuf } from '../protobuf-encoder.ts';
import { message } from '../schema.ts';
import { toDataView } from './bolt-format.ts';
import { type BoltReader, damagedFileError } from './bolt-reader.ts';
import type { BoltBucket } from './bolt-writer.ts';
import { decodeRecord } from './snapshot-format.ts';

export type SnapshotAuth = {
  readonly isEnabled: boolean;
  readonly revision: number;
  readonly users: readonly EtcdUser[];
  readonly roles: readonly EtcdRole[];
};

export const noSnapshotAuth: SnapshotAuth = { isEnabled: false, revision: 1, users: [], roles: [] };

/** Replaces the users for a client that may not read them. etcd restores it as a cluster that admits no client. */
export const withheldSnapshotAuth: SnapshotAuth = { ...noSnapshotAuth, isEnabled: true };

/** etcd itself never enables authentication without a user. */
export const isAuthWithheld = ({ isEnabled, users }: SnapshotAuth): boolean =>
  isEnabled && users.length === 0;

type StoredUser = Pick<EtcdUser, 'name' | 'roles'> & {
  readonly password: string;
  readonly options: UserOptions | null;
};

const storedUser = message<StoredUser>('User', {
  name: [1, 'string'],
  password: [2, 'key'],
  roles: [3, 'string', { repeated: true }],
  options: [4, userOptions],
});

const storedRole = message<EtcdRole>('Role', {
  name: [1, 'string'],
  permissions: [2, permission, { repeated: true }],
});

export function readAuthBuckets(bolt: BoltReader): SnapshotAuth {
  const settings = new Map(
    bolt.readBucket('auth').map(({ key, value }) => [decodeUtf8(key), value]),
  );
  const revisionBytes = settings.get('authRevision');
  const revision =
    revisionBytes?.length === 8 ? Number(toDataView(revisionBytes).getBigUint64(0)) : 1;
  if (!Number.isSafeInteger(revision)) throw damagedFileError('the auth revision is malformed');
  return {
    isEnabled: settings.get('authEnabled')?.[0] === 1,
    revision,
    users: bolt.readBucket('authUsers').map(({ value }) => {
      const { name, password, roles, options } = decodeRecord(storedUser, value);
      return { name, passwordHash: options?.noPassword ? null : password, roles };
    }),
    roles: bolt.readBucket('authRoles').map(({ value }) => decodeRecord(storedRole, value)),
  };
}

export function toAuthBuckets({ isEnabled, revision, users, roles }: SnapshotAuth): BoltBucket[] {
  const revisionBytes = new Uint8Array(8);
  toDataView(revisionBytes).setBigUint64(0, BigInt(revision));
  const settings = [
    { name: 'authEnabled', value: Uint8Array.of(Number(isEnabled)) },
    { name: 'authRevision', value: revisionBytes },
  ];
  return [
    toBucket('auth', settings, ({ value }) => value),
    toBucket('authUsers', users, ({ passwordHash, ...user }) =>
      encodeProtobuf(storedUser, {
        ...user,
        password: passwordHash ?? '',
        options: { noPassword: passwordHash === null },
      }),
    ),
    toBucket('authRoles', roles, (role) => encodeProtobuf(storedRole, role)),
  ];
}

function toBucket<T extends { readonly name: string }>(
  name: string,
  records: readonly T[],
  encode: (record: T) => Uint8Array,
): BoltBucket {
  const sorted = records
    .map((record) => ({ key: utf8(record.name), record }))
    .sort((a, b) => compareBytes(a.key, b.key));
  return {
    name,
    entryCount: sorted.length,
    entryAt(index) {
      const { key, record } = must(sorted[index], 'a bucket entry');
      return { key, value: encode(record) };
    },
  };
}

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  return at === -1 ? a.length - b.length : (a[at] ?? 0) - (b[at] ?? -1);
}
