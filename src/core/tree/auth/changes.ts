// Applies changes of users and roles. Errors take precedence over each other as they do in etcd.
import { compareText, limits, unreachable } from '../../../base/index.ts';
import type { Path } from '../../paths/index.ts';
import type { Draft } from '../draft.ts';
import type { KeyTree } from '../etcd/key-tree.ts';
import type { Steps } from '../steps.ts';
import { canHoldFile } from '../storage/namespace.ts';
import {
  authStatusFile,
  encodeAuthStatus,
  encodeEtcdRole,
  encodeEtcdUser,
  roleFile,
  userFile,
} from './files.ts';
import { isStorableAuthName } from './names.ts';
import {
  type AuthChange,
  type AuthReason,
  type EtcdAuth,
  type EtcdPermission,
  type EtcdUser,
  emptyEtcdAuth,
  type ImportedAuth,
  type Named,
  rootName,
  toNamed,
} from './types.ts';

/** The records to write and delete. By default, the revision increases by one. */
type AuthUpdate = Partial<ImportedAuth> & {
  readonly deletedUser?: string;
  readonly deletedRole?: string;
};

/** After a rejection the draft may contain partial changes and must be discarded. */
export function* applyAuthChange(
  draft: Draft,
  auth: EtcdAuth,
  change: AuthChange,
): Steps<EtcdAuth | AuthReason> {
  const update = planChange(auth, change);
  if (update === null) return auth;
  return typeof update === 'string' ? update : yield* applyUpdate(draft, auth, update);
}

/** Adds the users and roles, replacing those of the same name. It never disables authentication. */
export function* importAuth(
  draft: Draft,
  auth: EtcdAuth,
  imported: ImportedAuth,
): Steps<EtcdAuth | AuthReason> {
  const tokenKey = auth.tokenKey ?? imported.tokenKey;
  const users = imported.users.filter(
    ({ name, roles }) => tokenKey === null || name !== rootName || roles.includes(rootName),
  );
  const revision = Math.max(auth.revision + 1, imported.revision);
  const next = yield* applyUpdate(draft, auth, { ...imported, users, tokenKey, revision });
  return typeof next === 'string' || tokenKey === null ? next : (checkRootUser(next) ?? next);
}

/** Replaces all users and roles. Tokens stay valid while authentication stays enabled. */
export function* replaceAuth(
  draft: Draft,
  auth: EtcdAuth,
  imported: ImportedAuth,
): Steps<EtcdAuth | AuthReason> {
  for (const [old, kept, toPath] of [
    [auth.users, imported.users, userFile],
    [auth.roles, imported.roles, roleFile],
  ] as const) {
    const keptNames = new Set(kept.map(({ name }) => name));
    for (const { name } of old) {
      if (!keptNames.has(name)) draft.delete(toPath(name));
      yield;
    }
  }
  const tokenKey = imported.tokenKey === null ? null : (auth.tokenKey ?? imported.tokenKey);
  const revision = Math.max(auth.revision + 1, imported.revision);
  const next = yield* applyUpdate(draft, emptyEtcdAuth, { ...imported, tokenKey, revision });
  return typeof next === 'string' || tokenKey === null ? next : (checkRootUser(next) ?? next);
}

function checkRootUser({ users }: EtcdAuth): AuthReason | null {
  const root = users.get(rootName);
  if (root === undefined) return 'rootUserMissing';
  return root.roles.includes(rootName) ? null : 'rootRoleMissing';
}

/** Returns `null` if the change has no effect. */
function planChange(auth: EtcdAuth, change: AuthChange): AuthUpdate | AuthReason | null {
  const isEnabled = auth.tokenKey !== null;
  switch (change.kind) {
    case 'enable':
      if (isEnabled) return null;
      return checkRootUser(auth) ?? { tokenKey: change.tokenKey, revision: auth.revision };
    case 'disable':
      return isEnabled ? { tokenKey: null } : null;
    case 'addUser':
      if (change.user === '') return 'userNameEmpty';
      if (auth.users.get(change.user)) return 'userExists';
      return { users: [{ name: change.user, passwordHash: change.passwordHash, roles: [] }] };
    case 'addRole':
      if (change.role === '') return 'roleNameEmpty';
      return auth.roles.get(change.role)
        ? 'roleExists'
        : { roles: [{ name: change.role, permissions: [] }] };
    case 'deleteRole':
      return planRoleDeletion(auth, change.role);
    case 'grantPermission':
    case 'revokePermission':
      return planPermissionChange(auth, change);
    default:
      return planUserChange(auth, change);
  }
}

function planUserChange(
  { users, roles, tokenKey }: EtcdAuth,
  change: Extract<AuthChange, { kind: 'setPassword' | 'deleteUser' | 'grantRole' | 'revokeRole' }>,
): AuthUpdate | AuthReason | null {
  const user = users.get(change.user);
  if (user === undefined) return 'userNotFound';
  const isRequired = tokenKey !== null && user.name === rootName;
  switch (change.kind) {
    case 'setPassword':
      return user.passwordHash === null
        ? {}
        : { users: [{ ...user, passwordHash: change.passwordHash }] };
    case 'deleteUser':
      return isRequired ? 'invalidAuthChange' : { deletedUser: user.name };
    case 'grantRole':
      if (change.role !== rootName && !roles.get(change.role)) return 'roleNotFound';
      if (user.roles.includes(change.role)) return null;
      return { users: [{ ...user, roles: [...user.roles, change.role].sort(compareText) }] };
    case 'revokeRole':
      if (isRequired && change.role === rootName) return 'invalidAuthChange';
      return user.roles.includes(change.role)
        ? { users: [withoutRole(user, change.role)] }
        : 'roleNotGranted';
    default:
      return unreachable(change);
  }
}

const withoutRole = (user: EtcdUser, role: string): EtcdUser => ({
  ...user,
  roles: user.roles.filter((name) => name !== role),
});

function planRoleDeletion(
  { users, roles, tokenKey }: EtcdAuth,
  role: string,
): AuthUpdate | AuthReason {
  if (tokenKey !== null && role === rootName) return 'invalidAuthChange';
  if (!roles.get(role)) return 'roleNotFound';
  const holders = [...users].filter((user) => user.roles.includes(role));
  return { deletedRole: role, users: holders.map((user) => withoutRole(user, role)) };
}

function planPermissionChange(
  { roles }: EtcdAuth,
  change: Extract<AuthChange, { key: string }>,
): AuthUpdate | AuthReason {
  const { key, rangeEnd } = change;
  const isValidRange = key !== '' && (rangeEnd === '' || rangeEnd === '\0' || key < rangeEnd);
  if (change.kind === 'grantPermission' && !isValidRange) return 'invalidAuthChange';
  const role = roles.get(change.role);
  if (role === undefined) return 'roleNotFound';
  const permissions: EtcdPermission[] = role.permissions.filter(
    (it) => it.key !== key || it.rangeEnd !== rangeEnd,
  );
  if (change.kind === 'grantPermission')
    permissions.push({ permType: change.permType, key, rangeEnd });
  else if (permissions.length === role.permissions.length) return 'permissionNotGranted';
  return {
    roles: [{ ...role, permissions: permissions.sort((a, b) => compareText(a.key, b.key)) }],
  };
}

function* applyUpdate(
  draft: Draft,
  auth: EtcdAuth,
  update: AuthUpdate,
): Steps<EtcdAuth | AuthReason> {
  const { revision = auth.revision + 1, tokenKey = auth.tokenKey } = update;
  const users = yield* updateRecords(
    draft,
    userFormat,
    auth.users,
    update.users,
    update.deletedUser,
  );
  if (typeof users === 'string') return users;
  const roles = yield* updateRecords(
    draft,
    roleFormat,
    auth.roles,
    update.roles,
    update.deletedRole,
  );
  if (typeof roles === 'string') return roles;
  const next = { revision, tokenKey, users, roles };
  return writeFile(draft, authStatusFile, encodeAuthStatus(next)) ?? next;
}

const userFormat = { toPath: userFile, encode: encodeEtcdUser };
const roleFormat = { toPath: roleFile, encode: encodeEtcdRole };

function* updateRecords<T extends { readonly name: string }>(
  draft: Draft,
  { toPath, encode }: { toPath: (name: string) => Path; encode: (record: T) => Uint8Array },
  before: KeyTree<Named<T>>,
  written: readonly T[] | undefined,
  deletedName: string | undefined,
): Steps<KeyTree<Named<T>> | AuthReason> {
  let records = before;
  if (deletedName !== undefined) {
    records = records.without(deletedName);
    draft.delete(toPath(deletedName));
  }
  for (const record of written ?? []) {
    if (record.name === '' || !isStorableAuthName(record.name)) return 'invalidAuthName';
    records = records.with(toNamed(record));
    if (records.size > limits.etcdUsersOrRolesMax) return 'authLimitReached';
    const reason = writeFile(draft, toPath(record.name), encode(record));
    if (reason !== null) return reason;
    yield;
  }
  return records;
}

function writeFile(draft: Draft, path: Path, body: Uint8Array): AuthReason | null {
  if (body.length > limits.etcdAuthFileBytesMax) return 'authLimitReached';
  if (!canHoldFile(draft, path)) return 'authPathBlocked';
  draft.set(path, body);
  return null;
}
