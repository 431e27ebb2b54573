import type { ServerResponse } from 'node:http';
import { firstObstacle, formatObstacle, type Obstacle } from '../../../../core/health/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import { etcdApiVersion } from '../../../../protocol/etcd/index.ts';
import type { RequestHandler } from '../../listeners/index.ts';

const sendJson = (response: ServerResponse, status: number, body: object): void =>
  sendText(response, status, JSON.stringify(body), 'application/json');

/**
 * Returns why etcd clients should not use the node, or `null`. With `isLocal`, only reads of the
 * node's own state count, as liveness probes need.
 */
export function explainUnready(obstacles: readonly Obstacle[], isLocal = false): string | null {
  const obstacle = firstObstacle(obstacles, isLocal ? 'etcdLocalReads' : 'etcdReady');
  return obstacle && formatObstacle(obstacle);
}

/**
 * Returns the handlers of the version and health checks, by path. They respond in etcd's formats,
 * and need no authentication.
 */
export function createProbes(
  getObstacles: () => readonly Obstacle[],
): ReadonlyMap<string, RequestHandler> {
  const probes: Record<string, (response: ServerResponse, query: URLSearchParams) => void> = {
    '/version': (response) =>
      sendJson(response, 200, { etcdserver: etcdApiVersion, etcdcluster: etcdApiVersion }),
    '/health': (response, query) => {
      const obstacles = getObstacles();
      const isFull =
        firstObstacle(obstacles, 'space') !== null && !query.getAll('exclude').includes('NOSPACE');
      const reason = isFull
        ? 'ALARM NOSPACE'
        : explainUnready(obstacles, query.get('serializable') === 'true');
      if (reason === null) sendJson(response, 200, { health: 'true' });
      else sendJson(response, 503, { health: 'false', reason });
    },
    '/livez': (response) => sendText(response, 200, 'ok\n'),
    '/readyz': (response, query) => {
      const isLocal = query.getAll('exclude').includes('linearizable_read');
      const reason = explainUnready(getObstacles(), isLocal);
      sendText(response, reason === null ? 200 : 503, `${reason ?? 'ok'}\n`);
    },
  };
  return new Map(
    Object.entries(probes).map(([path, respond]) => [
      path,
      (request, response) => {
        request.resume();
        respond(response, new URLSearchParams(/\?.*/.exec(request.url ?? '')?.[0]));
      },
    ]),
  );
}
