// A client without a secret or certificate, which tries every route of every protocol.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { connect as connectTcp } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { inspect } from 'node:util';
import { WebSocket } from 'ws';
import { connect } from '../../../../src/client/connect/index.ts';
import { catalogRoutes } from '../../../../src/core/catalog/query.ts';
import { methods } from '../../../../src/protocol/etcd/index.ts';
import {
  doozerVerbs,
  emptyDoozerRequest,
  encodeDoozerRequest,
} from '../../../../src/protocol/legacy/index.ts';
import { routes } from '../../../../src/server/api/http/http-api.ts';
import { requestRules } from '../../../../src/server/api/rpc/native/request-rules.ts';
import { bulkRoutes } from '../../../../src/server/api/web/listener/bulk-routes.ts';
import { consoleApiPath } from '../../../../src/server/api/web/listener/console-api.ts';
import { fileRoutes } from '../../../../src/server/api/web/listener/file-routes.ts';
import { livePath } from '../../../../src/server/api/web/listener/web-view-sockets.ts';
import { GrpcClient } from '../../api/etcd/support.ts';
import { longTimeouts } from '../support/test-nodes.ts';

/** Every stored name and value contains this, and no request does. */
export const canary = 'canary';
const encodedCanary = Buffer.from(canary).toString('base64');
export const hasCanary = (text: string) => text.includes(canary) || text.includes(encodedCanary);

export type Ports = {
  readonly main: string;
  readonly web: string;
  readonly etcd: string;
  /** Never uses TLS. */
  readonly metrics: string;
  readonly caFile?: string;
};

/** Resolves with all that the node has sent. */
type Attempt = () => Promise<string>;

const show = (value: unknown): string =>
  inspect(value, { depth: null, maxArrayLength: null }) +
  JSON.stringify(value, (_, each) =>
    typeof each === 'bigint'
      ? 0
      : each instanceof Uint8Array || each?.type === 'Buffer'
        ? Buffer.from(each).toString()
        : each,
  );

export function sendHttp(address: string, caFile: string | undefined, line: string, body = '') {
  const [method, target] = line.split(' ');
  const [protocol, scheme] = caFile ? [https, 'https'] : [http, 'http'];
  const options = { method, agent: false, ca: caFile && readFileSync(caFile) };
  return new Promise<string>((resolve, reject) => {
    const request = protocol.request(`${scheme}://${address}${target}`, options, (response) => {
      let text = `${response.statusCode} ${response.rawHeaders} `;
      response.on('data', (chunk) => {
        text += chunk;
        // A refused watch of the etcd API leaves its stream open.
        if (hasCanary(text) || text.includes('"canceled":true')) request.destroy();
      });
      response.on('error', () => {}).on('close', () => resolve(text));
    });
    request.on('error', reject).end(body);
  });
}

function listHttpLines(): string[] {
  const query = { '/v1/watch': '?glob=/**&from=1' };
  const api = routes.flatMap(({ name, methods }) =>
    Object.keys(methods).map((method) => {
      const path = name.replace('PATH', method === 'GET' ? 'dir/file' : 'written');
      return `${method} ${path.replace('ID', '1')}${query[name] ?? ''}`;
    }),
  );
  const catalog = [...catalogRoutes.keys()].map(
    (path) => `GET ${path.replace('NAME', 'web').replace('STATE', 'any')}`,
  );
  const web = [fileRoutes, bulkRoutes].flatMap((table) => [...table.keys()]);
  return [
    ...api,
    ...api.map((line) => line.replace(' ', ` ${consoleApiPath}`)),
    ...catalog,
    ...[...web, '/$health'].map((path) => `GET ${path}?path=/dir/file&text=nar`),
    ...['/', '/?plain', '/$ticket', '/$cluster', '/metrics', '/version', '/health']
      .concat('/livez?verbose', '/readyz?verbose')
      .map((path) => `GET ${path}`),
  ];
}

function openStream(address: string, caFile: string | undefined, path: string): Promise<string> {
  const ca = caFile && readFileSync(caFile);
  const socket = new WebSocket(`${caFile ? 'wss' : 'ws'}://${address}${path}`, { ca });
  return new Promise((resolve) => {
    // A stranger must not even get the stream.
    socket.on('open', () => {
      resolve(canary);
      socket.terminate();
    });
    socket.on('error', (error) => resolve(error.message));
  });
}

async function sendLegacy({ caFile, main }: Ports, verb: string): Promise<string> {
  const [host, port] = [main.split(':')[0], Number(main.split(':')[1])];
  const socket = caFile
    ? connectTls({ host, port, ca: readFileSync(caFile) })
    : connectTcp({ host, port });
  const path = { GETDIR: '/', SET: '/written', DEL: '/written' }[verb] ?? '/dir/file';
  const rev = { WAIT: 1, SET: -1, DEL: -1 }[verb] ?? null;
  const fields = { tag: 1, verb: doozerVerbs[verb], path, rev, offset: 0 };
  socket.write(encodeDoozerRequest({ ...emptyDoozerRequest, ...fields }));
  const [received] = await Promise.race([once(socket, 'data'), once(socket, 'close')]);
  socket.destroy();
  return String(received);
}

const everyKey = { key: '\0', rangeEnd: '\0' };
const etcdRequests = {
  range: everyKey,
  rangeStream: everyKey,
  put: { key: 'written' },
  txn: { success: [{ requestRange: everyKey }] },
  watch: { createRequest: { ...everyKey, startRevision: 1n } },
};

async function callEtcd({ caFile, etcd }: Ports, name: string): Promise<string> {
  const client = new GrpcClient(etcd, caFile ? { caFile } : undefined);
  try {
    const stream = client.stream(name).send(etcdRequests[name] ?? {});
    if (name !== 'watch') stream.halfClose();
    const first = await stream.next();
    return show(name === 'watch' && !first.canceled ? await stream.next() : first);
  } catch (error) {
    return String(error);
  } finally {
    client.close();
  }
}

const takeFirst = async (items) => {
  for await (const item of items) return item;
};

const nativeCalls = {
  get: (client) => client.get('/dir/file'),
  stat: (client) => client.stat('/dir/file').then(() => canary),
  list: (client) => client.list('/').toArray(),
  walk: (client) => client.walk('/**').toArray(),
  history: (client) =>
    client.admin.history({ glob: '/**', unit: 'oldest', after: 0, includesBodies: true }),
  lease: (client) => client.lease(1),
  leaseList: (client) => client.admin.leases(),
  quotas: (client) => client.admin.quotas(),
  usage: (client) => client.admin.usage('/', 1),
  wait: (client) => client.wait('/dir/file', 1),
  watch: (client) => takeFirst(client.watch('/dir/file', { from: 1 })),
  followConfig: (client) =>
    client
      .config('/dir/file', {
        '~standard': { validate: (value) => ({ value }), jsonSchema: { input: () => ({}) } },
      })
      .then(({ value }) => value),
  health: (client) => client.admin.health().then(() => canary),
  members: (client) => client.admin.members(),
  status: (client) => client.admin.status(),
  state: (client) => client.admin.state().then(() => canary),
  set: (client) => client.set('/written', 'x'),
};

/** One check refuses all kinds that need more than these permissions; `state` and `set` stand for them. */
export const untriedNativeKinds = Object.entries(requestRules)
  .filter(([kind, { permission }]) => /read|inspect/.test(`${permission}`) && !nativeCalls[kind])
  .map(([kind]) => kind);

async function callNative({ caFile, main }: Ports, call): Promise<string> {
  // The library would retry a connection that is refused for its certificate.
  const upgrade = await openStream(main, caFile, '/client');
  if (upgrade.endsWith(': 403')) return upgrade;
  let client;
  try {
    const tls = caFile ? { caFile } : false;
    const options = { ...longTimeouts, addresses: [main], onlyThese: true, secret: '', tls };
    client = await connect(options);
    return show(await call(client));
  } catch (error) {
    // A mistake in this file must not pass for a refusal.
    if (error.code === undefined) throw error;
    return String(error);
  } finally {
    await client?.close();
  }
}

/** Returns every attempt by its name, which starts with the port or protocol. */
export function listAttempts(ports: Ports): Map<string, Attempt> {
  const attempts = new Map<string, Attempt>();
  for (const port of ['main', 'web', 'etcd', 'metrics']) {
    const caFile = port === 'metrics' ? undefined : ports.caFile;
    for (const line of listHttpLines())
      attempts.set(`${port} ${line}`, () => sendHttp(ports[port], caFile, line));
  }
  for (const path of [livePath, '/$client', '/$events/'])
    attempts.set(`stream ${path}`, () => openStream(ports.web, ports.caFile, path));
  for (const verb of Object.keys(doozerVerbs))
    attempts.set(`legacy ${verb}`, () => sendLegacy(ports, verb));
  for (const [kind, call] of Object.entries(nativeCalls))
    attempts.set(`native ${kind}`, () => callNative(ports, call));
  for (const { name, jsonPaths } of Object.values(methods)) {
    attempts.set(`grpc ${name}`, () => callEtcd(ports, name));
    const range = '{"key":"AA==","range_end":"AA==","start_revision":1}';
    const body = { range, watch: `{"create_request":${range}}` }[name] ?? '{}';
    for (const path of jsonPaths)
      attempts.set(`json ${path}`, () =>
        sendHttp(ports.etcd, ports.caFile, `POST /v3/${path}`, body),
      );
  }
  return attempts;
}
