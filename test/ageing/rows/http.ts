// The HTTP API, the catalog, the probes and the web view.

import { limits } from '../../../src/base/index.ts';
import { del, put } from '../../../src/client/connect/index.ts';
import { encodeClientHello, nativeProtocol } from '../../../src/protocol/native/index.ts';
import type { Row } from '../support/run-row.ts';

const catalogRoutes = `/v1/agent/self /v1/catalog/datacenters /v1/catalog/services /v1/catalog/service/NAME
  /v1/health/service/NAME /v1/health/checks/NAME /v1/health/state/STATE /v1/prometheus/targets`;
const probes = '/livez /readyz /metrics';
const etcdProbes = `${probes} /version /health /livez/serializable_read /readyz/linearizable_read
  /readyz/serializable_read /readyz/data_corruption /readyz/non_learner`;
const webRoutes = '/$file /$previews /$search /$directory /$lock-directories /$health';

const split = (routes) => routes.split(/\s+/);
const instance = { address: '127.0.0.1:1', static: true };

/** The paths in the queue of one row. */
const batches = [];

async function openPage(visitor, ...requests) {
  const { ticket } = JSON.parse(await visitor.http('web', 'GET /$ticket'));
  const socket = await visitor.openWebSocket('web', `/$live?ticket=${ticket}`);
  const send = (request) => socket.send(JSON.stringify(request));
  [{ kind: 'hello' }, ...requests].forEach(send);
  await socket.receive('welcome');
  return { ...socket, send };
}

export const httpRows: Record<string, Row> = {
  'write and read over HTTP': {
    covers: { http: 'PUT:/v1/tree/PATH GET:/v1/tree/PATH HEAD:/v1/tree/PATH DELETE:/v1/tree/PATH' },
    run: async (visitor, name) => {
      const path = `/v1/tree/app/${name}`;
      for (const line of [
        'PUT P/a',
        'GET P/a',
        'HEAD P/a',
        'GET P/',
        'GET P?recursive',
        'DELETE P?recursive',
      ])
        await visitor.http('listen', line.replace(' P', ` ${path}`));
      for (const absent of [path, `/${name}`])
        await visitor.http('listen', `GET ${absent}`, { statuses: [404] });
    },
  },
  'use transactions, leases and keys over HTTP': {
    covers: { http: 'POST:/v1/transaction DELETE:/v1/leases/ID POST:/v1/keys/SPACE' },
    run: async (visitor, name, rig) => {
      const path = `/app/${name}`;
      await visitor.http('listen', `PUT /v1/tree${path}?length=1h`);
      await visitor.http('listen', 'POST /v1/transaction', {
        body: JSON.stringify({ ifTrue: [{ operation: 'get', path }] }),
      });
      await visitor.http('listen', `DELETE /v1/leases/${(await rig.operator.get(path)).lease}`);
      await visitor.http('listen', 'POST /v1/keys/orders');
    },
  },
  'add a job over HTTP': {
    covers: { http: 'POST:/v1/queue/PATH' },
    run: async (visitor, name, rig) => {
      await visitor.http('listen', `POST /v1/queue/app/${name}`, { body: '{"data":1}' });
      await rig.operator.deleteTree(`/app/${name}`);
    },
  },
  'watch over HTTP': {
    covers: { http: 'GET:/v1/watch' },
    run: async (visitor, name, rig) => {
      const openLasting = async () =>
        (await visitor.open('listen', 'GET /v1/watch?glob=/app/**')).resume();
      await visitor.keep('watch', openLasting, (response) => response.destroy());
      const from = await rig.operator.set(`/app/${name}`, '');
      await rig.operator.delete(`/app/${name}`);
      await visitor.http('listen', `GET /v1/watch?glob=/app/${name}&from=${from}&wait=60s`);
      const headers = { accept: 'text/event-stream' };
      (
        await visitor.open('listen', `GET /v1/watch?glob=/app/${name}/*&from=0`, { headers })
      ).destroy();
    },
  },
  'query the catalog': {
    covers: { catalog: catalogRoutes },
    run: async (visitor, name, rig) => {
      const service = name.slice(-60);
      await rig.operator.setJson(`/service/${service}/one`, instance);
      for (const route of split(catalogRoutes))
        await visitor.http(
          'listen',
          `GET ${route.replace('NAME', service).replace('STATE', 'any')}`,
        );
      await rig.operator.delete(`/service/${service}/one`);
    },
  },
  'call the probes': {
    covers: { probes, etcdProbes },
    isOperator: true,
    count: 100,
    run: async (visitor) => {
      for (const route of split(probes)) await visitor.http('listen', `GET ${route}`);
      for (const route of split(etcdProbes)) await visitor.http('etcd', `GET ${route}`);
    },
  },
  "call the web view's routes": {
    covers: { web: `${webRoutes} /$api  /$web/` },
    lanes: 1,
    count: 100,
    run: async (visitor, name, rig) => {
      const path = `/app/${name}/file`;
      const client = await visitor.native();
      client.admin.beginChange();
      const at = await client.set(path, 'old');
      await visitor.http('web', `PUT /$api/v1/tree${path}`);
      try {
        for (const route of split(webRoutes))
          await visitor.http(
            'web',
            `GET ${route}?path=${path}&text=${name}&revision=${at}&address=${name}`,
          );
        for (const query of ['', '?plain']) await visitor.http('web', `GET /app/${name}/${query}`);
        await visitor.http('web', `GET /$web/${name}.js`, { statuses: [404] });
      } finally {
        await rig.operator.delete(path);
      }
    },
  },
  'browse in the web view': {
    covers: { web: '/$ticket /$live' },
    lanes: 16,
    count: 100,
    run: async (visitor, name) => {
      const page = await visitor.keep(
        'page',
        () => openPage(visitor),
        (one) => one.close(),
      );
      const lists = [`d/app/${name}`, `f${name}`];
      page.send({ kind: 'look', path: `/app/${name}` });

      for (const list of lists) page.send({ kind: 'open', list });
      await Promise.all(lists.map((list) => page.receive(list)));
      for (const list of lists) page.send({ kind: 'close', list });
    },
  },
  'connect as the client of a page': {
    covers: { web: '/$client' },
    modes: ['one connection'],
    lanes: 1,
    count: 100,
    isOperator: true,
    run: async (visitor, name) => {
      const { ticket } = JSON.parse(await visitor.http('web', 'GET /$ticket'));
      const socket = await visitor.openWebSocket('web', `/$client?ticket=${ticket}`);
      socket.send(
        encodeClientHello({
          version: nativeProtocol.newest,
          clusterName: null,
          secret: '',
          client: name,
        }),
      );
      await socket.receive('doozer');
      socket.close();
    },
  },
  'show a queue that is longer than a page': {
    modes: ['one connection'],
    lanes: 1,
    count: 8,
    // Each batch sorts first, and so pushes the one before it off the page.
    run: async (visitor, name, rig) => {
      const page = await visitor.keep(
        'page',
        () => openPage(visitor, { kind: 'open', list: 'd/app/queue' }),
        (one) => one.close(),
      );
      const prefix = `${1e8 - name.slice(-8)}${name}`;
      batches.push(Array.from({ length: 100 }, (_, i) => `/app/queue/${prefix}-${i}/file`));
      await Promise.all([
        page.receive(prefix),
        rig.operator.transact({ ifTrue: batches.at(-1).map((path) => put(path, '')) }),
      ]);
      if (batches.length > 3)
        await rig.operator.transact({ ifTrue: batches.shift().map((path) => del(path)) });
    },
  },
  'leave every page of the web view open': {
    covers: { web: '/$events/' },
    // The legacy stream sends its first listing in batches.
    prepare: (rig) =>
      Promise.all(
        Array.from({ length: limits.webLegacyBatchFiles + 1 }, (_, i) =>
          rig.operator.set(`/app/many/${i}`, ''),
        ),
      ),
    modes: ['one connection'],
    isOperator: true,
    lanes: 1,
    run: async (visitor, name, rig) => {
      const openAll = () =>
        Promise.all([
          visitor.openWebSocket('web', '/$events/app/'),
          openPage(
            visitor,
            { kind: 'cluster', on: true },
            ...['d/app', 'd/service', 'fone'].map((list) => ({ kind: 'open', list })),
          ),
        ]);
      await visitor.keep('pages', openAll, (pages) => pages.map((page) => page.close()));
      const path = `/service/${name.slice(-60)}/one`;
      await rig.operator.setJson(path, instance);
      await rig.operator.withLock(`/app/${name}`, () => rig.operator.delete(path));
    },
  },
};
