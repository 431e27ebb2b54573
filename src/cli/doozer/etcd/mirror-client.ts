// Connects to the etcd API of the mirror, which shows it as its future clients will see it.
import { setTimeout as delay } from 'node:timers/promises';
import {
  type EtcdAccess,
  EtcdClient,
  GrpcError,
  type MirrorTarget,
} from '../../../agent/mirror/index.ts';
import { nodesDirectory } from '../../../core/paths/index.ts';
import { rootName } from '../../../core/tree/index.ts';
import { createClientTlsLoader } from '../../../io/tls/index.ts';
import { parseEndpoints } from './etcd-access.ts';
import type { EtcdContext } from './options.ts';

const publishMsMax = 10_000;

/** Tries the certificates for etcd before those of the URI. The caller must close the result. */
export async function connectToMirror(
  context: EtcdContext,
  target: MirrorTarget,
  source: EtcdAccess,
): Promise<EtcdClient> {
  const { tls } = await context.connectOptions();
  const given = context.options.mirrorEndpoints;
  const urls =
    given === undefined
      ? await listAdvertisedUrls(target)
      : parseEndpoints(given, source.loadTls !== null || tls !== undefined);
  const loaders = [
    source.loadTls,
    ...(typeof tls === 'object' ? [createClientTlsLoader(tls)] : []),
  ];
  let failure = new GrpcError(0, 'no member advertises an http or https URL');
  for (const loadTls of urls.length === 0 ? [] : loaders) {
    for (const user of listUsers(target.secret)) {
      const mirror = new EtcdClient({ urls, loadTls, user });
      // An advertised URL could lead to etcd, which would then be compared with itself.
      mirror.clusterId = target.etcdClusterId;
      try {
        await mirror.connect();
        return mirror;
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        failure = error;
      }
    }
  }
  throw new GrpcError(
    failure.code,
    `cannot read the mirror through its etcd API: ${failure.message}; --mirror-endpoints selects other URLs`,
  );
}

/** Waits briefly for the members of a new cluster to publish theirs. */
async function listAdvertisedUrls({ client }: MirrorTarget): Promise<string[]> {
  const deadlineMs = performance.now() + publishMsMax;
  for (; ; await delay(100)) {
    const lists: string[] = [];
    for await (const file of client.walk(`${nodesDirectory}/*/etcd`)) lists.push(file.text());
    if (lists.length === 0 && performance.now() < deadlineMs) continue;
    return (lists.join().match(/https?:\/\/[^\s,/]+/g) ?? []).filter((url) => URL.canParse(url));
  }
}

/** The secret is the read-write secret, or the name and password of an etcd user. */
function listUsers(secret: string): EtcdAccess['user'][] {
  if (secret === '') return [null];
  const at = secret.indexOf(':');
  const named = at > 0 ? [{ name: secret.slice(0, at), password: secret.slice(at + 1) }] : [];
  return [...named, { name: rootName, password: secret }];
}
