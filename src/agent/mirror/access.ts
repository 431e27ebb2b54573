// Finds out whether the mirror admits other clients than etcd does.
import { connect } from '../../client/connect/index.ts';
import type { TlsTexts } from '../../io/interfaces/index.ts';
import { GrpcError, MirrorError } from './errors.ts';
import { type EtcdAccess, EtcdClient } from './etcd-client.ts';
import type { Sides } from './sides.ts';

const probeMs = 5000;
const unusedKey = '\0doozer etcd import';

/** Returns the reason if the call fails. */
async function probe(access: EtcdAccess, name: 'range' | 'deleteRange'): Promise<string | null> {
  const client = new EtcdClient(access);
  try {
    await client.call(name, { key: unusedKey });
    return null;
  } catch (error) {
    if (error instanceof GrpcError) return error.message;
    throw error;
  } finally {
    client.close();
  }
}

function withoutCredentials({ loadTls, urls }: EtcdAccess): EtcdAccess {
  const loadCa = (): TlsTexts => {
    const ca = loadTls?.().ca;
    return ca === undefined ? {} : { ca };
  };
  return { urls, loadTls: loadCa, user: null };
}

async function readsAnonymously({ host, target }: Sides): Promise<boolean> {
  const { tls } = await host.connectOptions();
  const { address } = await target.client.admin.health();
  const caFile = typeof tls === 'object' ? tls.caFile : undefined;
  try {
    const client = await connect({
      ...{ addresses: [address], onlyThese: true, openTimeoutMs: probeMs, sessionLengthMs: null },
      ...(tls !== undefined && { tls: caFile === undefined ? true : { caFile } }),
    });
    await client.get('/etcd/a=').finally(() => client.close());
    return true;
  } catch {
    return false;
  }
}

/** @throws MirrorError if the mirror lets anyone read, but etcd does not. `--force` makes this a warning. */
export async function checkNotExposed(sides: Sides): Promise<void> {
  const { host, etcd } = sides;
  if ((await probe(withoutCredentials(etcd.access), 'range')) === null) return;
  const { access } = await sides.connectToMirror();
  const isEtcdPortOpen = (await probe(withoutCredentials(access), 'range')) === null;
  if (!isEtcdPortOpen && !(await readsAnonymously(sides))) return;
  const problem = `etcd refuses clients without credentials, but doozer lets them read on its ${isEtcdPortOpen ? 'etcd' : 'own'} port`;
  if (host.allowsOpenMirror) return sides.notify(`warning: ${problem}`);
  throw new MirrorError(
    `${problem}; require client certificates or secrets there (docs/operations/tls-and-secrets.md), or add --force`,
  );
}

/** Returns why the credentials for etcd could not write to the opened mirror, or `null`. */
export async function findLockout(sides: Sides): Promise<string | null> {
  const { urls } = (await sides.connectToMirror()).access;
  if (urls[0]?.split(':')[0] !== sides.endpoints.split(':')[0])
    return 'only one of the two clusters uses TLS';
  const reason = await probe({ ...sides.etcd.access, urls }, 'deleteRange');
  return reason?.includes('read-only mirror') ? null : reason;
}
