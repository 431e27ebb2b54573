// Stores users and roles as JSON files, so that snapshots, digests and backups cover them. The texts
// are frozen (see `Refusal`).
import { decodeUtf8, parseRecord, utf8 } from '../../../base/index.ts';
import { etcdAuthDirectory, isBelow, joinPath, type Path } from '../../paths/index.ts';
import type { FileMap } from '../storage/file-map.ts';
import type { File } from '../types.ts';
import { encodeAuthName } from './names.ts';
import { type EtcdAuth, type EtcdRole, type EtcdUser, emptyEtcdAuth, toNamed } from './types.ts';

export const authStatusFile = joinPath(etcdAuthDirectory, 'status');
const usersDirectory = joinPath(etcdAuthDirectory, 'users');
const rolesDirectory = joinPath(etcdAuthDirectory, 'roles');

export const userFile = (name: string): Path => joinPath(usersDirectory, encodeAuthName(name));
export const roleFile = (name: string): Path => joinPath(rolesDirectory, encodeAuthName(name));

export const encodeAuthStatus = ({ revision, tokenKey }: EtcdAuth): Uint8Array =>
  utf8(JSON.stringify({ revision, tokenKey }));

export const encodeEtcdUser = (user: EtcdUser): Uint8Array =>
  utf8(JSON.stringify(user, ['name', 'passwordHash', 'roles']));

export const encodeEtcdRole = ({ name, permissions }: EtcdRole): Uint8Array =>
  utf8(
    JSON.stringify({ name, permissions }, ['name', 'permissions', 'permType', 'key', 'rangeEnd']),
  );

/** Reads files in walk order up to the end of /ctl/etcd-auth. It skips unrelated ones, which earlier releases allowed there. */
export function parseEtcdAuth(files: Iterable<readonly [Path, Pick<File, 'body'>]>): EtcdAuth {
  const auth = { ...emptyEtcdAuth };
  for (const [path, file] of files) {
    if (!isBelow(path, etcdAuthDirectory)) break;
    const record = parseRecord(decodeUtf8(file.body)) ?? {};
    const { name, roles, permissions, revision, tokenKey } = record;
    if (path === authStatusFile && typeof revision === 'number') {
      auth.revision = revision;
      auth.tokenKey = typeof tokenKey === 'string' ? tokenKey : null;
    }
    if (typeof name !== 'string') continue;
    if (isBelow(path, usersDirectory) && Array.isArray(roles))
      auth.users = auth.users.with(toNamed(record as EtcdUser));
    if (isBelow(path, rolesDirectory) && Array.isArray(permissions))
      auth.roles = auth.roles.with(toNamed(record as EtcdRole));
  }
  return auth.revision > emptyEtcdAuth.revision ? auth : emptyEtcdAuth;
}

export const loadEtcdAuth = (files: FileMap): EtcdAuth =>
  files.has(authStatusFile) ? parseEtcdAuth(files.entries(etcdAuthDirectory)) : emptyEtcdAuth;
