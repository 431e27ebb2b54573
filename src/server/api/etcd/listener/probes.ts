import type { ServerResponse } from 'node:http';
import { sendText } from '../../../../io/system/index.ts';
import type { RequestHandler } from '../../listeners/index.ts';
import { etcdApiVersion } from '../index.ts';

const sendJson = (response: ServerResponse, status: number, body: object): void =>
  sendText(response, status, JSON.stringify(body), 'application/json');

/**
 * Returns the handlers of the version and health checks, by path. They respond in etcd's formats,
 * and need no authentication. `unready` returns why the node cannot serve calls, or `null`.
 */
export function createProbes(unready: () => string | null): ReadonlyMap<string, RequestHandler> {
  const probes: Record<string, (response: ServerResponse) => void> = {
    '/version': (response) =>
      sendJson(response, 200, { etcdserver: etcdApiVersion, etcdcluster: etcdApiVersion }),
    '/health': (response) => {
      const reason = unready();
      if (reason === null) sendJson(response, 200, { health: 'true' });
      else sendJson(response, 503, { health: 'false', reason });
    },
    '/livez': (response) => sendText(response, 200, 'ok\n'),
    '/readyz': (response) => {
      const reason = unready();
      sendText(response, reason === null ? 200 : 503, `${reason ?? 'ok'}\n`);
    },
  };
  return new Map(
    Object.entries(probes).map(([path, respond]) => [
      path,
      (request, response) => {
        request.resume();
        respond(response);
      },
    ]),
  );
}
