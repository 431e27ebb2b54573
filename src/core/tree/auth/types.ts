// The users and roles of the etcd API.
import { KeyTree } from '../etcd/key-tree.ts';

/** The name of the user that must exist while authentication is enabled, and of the role that permits everything. */
export const rootName = 'root';

export const permissionTypes = ['READ', 'WRITE', 'READWRITE'] as const;

/** `key` and `rangeEnd` form an `EtcdKeyRange`. */
export type EtcdPermission = {
  readonly permType: (typeof permissionTypes)[number];
  readonly key: string;
  readonly rangeEnd: string;
};

export type EtcdUser = {
  readonly name: string;
  /** `null` for a user that only a certificate can identify. */
  readonly passwordHash: string | null;
  readonly roles: readonly string[];
};

export type EtcdRole = { readonly name: string; readonly permissions: readonly EtcdPermission[] };

/** A record in a tree whose keys are names. */
export type Named<T> = T & { readonly key: string };

export const toNamed = <T extends { readonly name: string }>(record: T): Named<T> => ({
  ...record,
  key: record.name,
});

/** The parsed files under /ctl/etcd-auth. Every change creates a new object. */
export type EtcdAuth = {
  readonly revision: number;
  /** Signs tokens. It is `null` while authentication is disabled. */
  readonly tokenKey: string | null;
  readonly users: KeyTree<Named<EtcdUser>>;
  readonly roles: KeyTree<Named<EtcdRole>>;
};

export const emptyEtcdAuth: EtcdAuth = {
  revision: 1,
  tokenKey: null,
  users: new KeyTree(),
  roles: new KeyTree(),
};

export type ImportedAuth = Pick<EtcdAuth, 'revision' | 'tokenKey'> & {
  readonly users: readonly EtcdUser[];
  readonly roles: readonly EtcdRole[];
};

export type AuthChange =
  | { readonly kind: 'enable'; readonly tokenKey: string }
  | { readonly kind: 'disable' }
  | { readonly kind: 'addUser'; readonly user: string; readonly passwordHash: string | null }
  | { readonly kind: 'setPassword'; readonly user: string; readonly passwordHash: string }
  | { readonly kind: 'deleteUser'; readonly user: string }
  | { readonly kind: 'grantRole'; readonly user: string; readonly role: string }
  | { readonly kind: 'revokeRole'; readonly user: string; readonly role: string }
  | { readonly kind: 'addRole'; readonly role: string }
  | { readonly kind: 'deleteRole'; readonly role: string }
  | ({ readonly kind: 'grantPermission'; readonly role: string } & EtcdPermission)
  | ({ readonly kind: 'revokePermission'; readonly role: string } & Omit<
      EtcdPermission,
      'permType'
    >);

export const addsAuthData = ({ kind }: AuthChange): boolean =>
  ['addUser', 'addRole', 'grantRole', 'grantPermission'].includes(kind);

export const authReasons = [
  'permissionDenied',
  'userNameEmpty',
  'userExists',
  'userNotFound',
  'roleNameEmpty',
  'roleExists',
  'roleNotFound',
  'roleNotGranted',
  'permissionNotGranted',
  'rootUserMissing',
  'rootRoleMissing',
  'invalidAuthChange',
  'invalidAuthName',
  'authLimitReached',
  'authPathBlocked',
] as const;

export type AuthReason = (typeof authReasons)[number];
