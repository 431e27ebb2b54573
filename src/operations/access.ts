// Reads the named clients, and the users and roles of the etcd API.
import type { Client } from '../client/index.ts';
import {
  accessDirectory,
  etcdAuthDirectory,
  type Path,
  seenDirectory,
} from '../core/paths/index.ts';
import { type EtcdAuth, parseEtcdAuth } from '../core/tree/index.ts';
import {
  type AccessEntry,
  type AccountLimits,
  isAccessName,
  type LastSeen,
  parseSeen,
  readAccess,
} from '../protocol/index.ts';

export type ClientPermissions = Pick<AccessEntry, 'read' | 'write' | 'commonNames'>;

export type NamedClient = {
  readonly name: string;
  /** `null` if the client's file is invalid, in which case it has no permissions. */
  readonly permissions: ClientPermissions | null;
  /** The reason why the client's file is ignored, or `null` if it is valid. */
  readonly invalidReason: string | null;
  readonly limits: AccountLimits | null;
  /** The number of valid secrets. */
  readonly secretCount: number;
  /** `null` if the client has never connected. */
  readonly lastSeen: LastSeen | null;
};

/** Lists the named clients. `timeoutMs` overrides the default timeout of each request. */
export async function listNamedClients(client: Client, timeoutMs?: number): Promise<NamedClient[]> {
  const requestOptions = timeoutMs === undefined ? {} : { timeoutMs };
  const seen = new Map<string, LastSeen | null>();
  for await (const { path, body } of client.walk(`${seenDirectory}/*`, requestOptions)) {
    seen.set(path.slice(seenDirectory.length + 1), parseSeen(body));
  }
  const clients: NamedClient[] = [];
  for await (const { path, body } of client.walk(`${accessDirectory}/*`, requestOptions)) {
    const name = path.slice(accessDirectory.length + 1);
    const entry = isAccessName(name) ? readAccess(body) : 'its name is not a valid client name';
    const [permissions, invalidReason] = typeof entry === 'string' ? [null, entry] : [entry, null];
    const secretCount = permissions?.secrets.length ?? 0;
    clients.push({
      name,
      permissions,
      invalidReason,
      limits: permissions?.limits ?? null,
      secretCount,
      lastSeen: seen.get(name) ?? null,
    });
  }
  return clients;
}

export async function readEtcdAuth(client: Client): Promise<EtcdAuth> {
  const files: [Path, { body: Uint8Array }][] = [];
  for await (const file of client.walk(`${etcdAuthDirectory}/**`))
    files.push([file.path as Path, file]);
  return parseEtcdAuth(files);
}
