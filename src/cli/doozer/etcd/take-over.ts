// `doozer etcd import --take-over`: opens the mirror without the help of etcd.
import { connect } from 'node:net';
import {
  ClaimLost,
  isTransient,
  MirrorError,
  MirrorTarget,
  requireMirror,
} from '../../../agent/mirror/index.ts';
import { limits } from '../../../base/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatElapsed } from '../../kit/output/table.ts';
import { confirm } from './confirm.ts';
import { parseEndpoints } from './etcd-access.ts';
import type { EtcdContext } from './options.ts';

const probeMs = 2000;

export async function takeOver(context: EtcdContext, endpoints: string | null): Promise<void> {
  const target = await MirrorTarget.open(context);
  const { source, completeAtMs, etcdRevision } = requireMirror(await target.readState());
  const urls = [
    ...source.split(','),
    ...(endpoints === null ? [] : parseEndpoints(endpoints, false)),
  ];
  const [listening] = (await Promise.all(urls.map(probe))).flat();
  if (listening !== undefined && !context.lifts('etcd-running'))
    throw new MirrorError(
      `${listening} still accepts connections; use --cut-over if etcd works, or stop it; --force lets both clusters accept writes`,
    );
  const plan = [
    `The mirror was last known to be complete ${formatElapsed(Math.max(0, Date.now() - completeAtMs))} ago. Later writes to etcd may be missing.`,
    `The revision rises by ${limits.etcdRevisionJump}, so every client reloads its cache.`,
    `Nothing stops the etcd at ${source} from accepting writes too. Make sure that it cannot run.`,
  ];
  await confirm(context, plan, 'Open the mirror for writes?');
  if ((await target.claim()) === null) throw new ClaimLost();
  requireMirror(await target.readState());
  try {
    const revision = await target.apply({ kind: 'importFinish', revision: etcdRevision });
    await context.print(`doozer accepts writes after revision ${revision}\n`, { revision });
  } catch (error) {
    if (!isTransient(error)) throw error;
    throw new CliError(`doozer: cannot take over: ${error.message}`, status.failed, {
      effect: 'unknown',
      explanation:
        'The cluster may accept writes. "doozer status" shows whether it is still a mirror.',
    });
  }
}

/** Returns the URL if something listens there. */
function probe(url: string): Promise<string[]> {
  if (!URL.canParse(url)) return Promise.resolve([]);
  const { hostname, port, protocol } = new URL(url);
  const socket = connect({
    host: hostname.replace(/^\[|\]$/g, ''),
    port: Number(port) || (protocol === 'https:' ? 443 : 80),
    timeout: probeMs,
  });
  return new Promise<string[]>((resolve) => {
    socket.on('connect', () => resolve([url]));
    socket.on('error', () => resolve([])).on('timeout', () => resolve([]));
  }).finally(() => socket.destroy());
}
