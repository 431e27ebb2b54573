// @slow
// Sends every request of the overload drill, none of which names a key that `alice` may access. Each
// test lists the requests that are not denied.

import { on, once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { etcdLeases } from '../../../../../firedrills/overload/data.ts';
import { etcdRequests } from '../../../../../firedrills/overload/etcd-calls.ts';
import { mainRoutes, webRoutes } from '../../../../../firedrills/overload/http-calls.ts';
import { legacyRequests } from '../../../../../firedrills/overload/legacy-calls.ts';
import { createNativeRequests } from '../../../../../firedrills/overload/native-calls.ts';
import { encodeJson, methods } from '../../../../../src/protocol/etcd/index.ts';
import {
  decodeDoozerResponse,
  doozerVerbs,
  emptyDoozerRequest,
  encodeDoozerRequest,
} from '../../../../../src/protocol/legacy/index.ts';
import {
  decodeReplies,
  encodeClientHello,
  encodeRequests,
  nativeProtocol,
} from '../../../../../src/protocol/native/index.ts';
import { fetchReport, reportNames } from '../../../../web/page-client.ts';
import { bytes, EtcdNode } from '../support.ts';
import { enableAuth } from './support.ts';

const denial = /permission denied|user name is empty/;
/** The hidden values, also in base64, and the files of users. */
const leak = /classified|Y2xhc3NpZmllZ|etcd-auth\/|\$2b\$|tokenKey|etcd role/;
const words = (text: string): string[] => text.split(' ').sort();

let node: EtcdNode;
let revision = 0;
beforeAll(async () => {
  node = await EtcdNode.start({}, { etcdBcryptCost: 4, web: '127.0.0.1:0', webEdit: true });
  const root = await enableAuth(node.grpc());
  for (const id of [9n, ...Object.values(etcdLeases)]) {
    await root.call('leaseGrant', { id, ttl: 600 });
    await root.put(`/classified/${id}`, 'classified', id);
  }
  await root.put('/app/a', 'visible');
  for (const key of ['/classified/gone', '/app/gone']) {
    await root.put(key, 'gone');
    await root.call('deleteRange', { key });
  }
  const operator = await node.native('root:root-pw');
  for (const path of ['/many/classified', '/service/web/classified', '/large/0'])
    await operator.set(path, 'classified');
  revision = (await operator.get('/large/0')).revision;
});
afterAll(() => node.stop());

it('lists users and roles in the web view of root', async () => {
  const headers = { authorization: 'Bearer root:root-pw' };
  const { access } = await fetchReport(node.daemon.webAddress, { name: 'cluster' }, headers);
  expect(JSON.stringify(access)).toMatch(
    /"alice","permissions":"role app".*"app","permissions":"read and write prefix/,
  );
});

describe.for([
  ['an anonymous client', ''],
  ['a limited user', 'alice:alice-pw'],
])('%s', ([, secret]) => {
  const ifUser = (text: string): string => (secret === '' ? '' : ` ${text}`);
  const basic = secret === '' ? {} : { authorization: `Basic ${btoa(secret)}` };

  it('is denied the calls of the etcd API, over gRPC and JSON', async () => {
    const client = secret === '' ? node.grpc() : await node.grpc().logIn('alice', 'alice-pw');
    const allowed = new Set();
    for (const { name, jsonPaths, request: type } of Object.values(methods)) {
      for (const [request] of etcdRequests[name]) {
        const text = await client
          .call(name, request)
          .then(({ cancelReason = '' }) => cancelReason, String);
        if (!denial.test(text)) allowed.add(name);
        if (jsonPaths.length === 0) continue;
        const { body } = await node.post(`/v3/${jsonPaths[0]}`, encodeJson(type, request), {
          authorization: client.headers['token'] ?? '',
        });
        for await (const chunk of body) {
          expect(denial.test(`${Buffer.from(chunk)}`), name).toBe(denial.test(text));
          break;
        }
      }
    }
    expect([...allowed].sort()).toEqual(
      words(
        `authenticate authStatus status memberList healthCheck healthWatch${ifUser('alarm leaseGrant')}`,
      ),
    );
  });

  it('is denied native requests', async () => {
    const socket = new WebSocket(`ws://${node.daemon.address}/client`);
    onTestFinished(() => socket.terminate());
    await once(socket, 'open');
    const exchange = async (message: Uint8Array) => {
      socket.send(message);
      return (await once(socket, 'message'))[0];
    };
    await exchange(
      encodeClientHello({
        version: nativeProtocol.newest,
        clusterName: null,
        secret,
        client: 'test',
      }),
    );
    const allowed = [];
    for (const [kind, [fields]] of Object.entries(
      createNativeRequests({ lease: 1 }, 0, revision),
    )) {
      if (['credit', 'cancel', 'reportConfig'].includes(kind)) continue;
      const message = await exchange(encodeRequests([{ kind, tag: 1, ...fields }]));
      expect(`${message}`, kind).not.toMatch(leak);
      if (decodeReplies(message)[0].code !== 'ERR_ACCESS_DENIED') allowed.push(kind);
    }
    expect(allowed.sort()).toEqual(
      words(
        `rev self ping${ifUser('nop status members health history logLevel grant revoke keepAlive lease leaseList quotas')}`,
      ),
    );
  });

  it('is denied legacy requests', async () => {
    const socket = connect(Number(node.daemon.address.split(':')[1]), '127.0.0.1');
    onTestFinished(() => void socket.destroy());
    const isAllowed = async (verb: string, fields: object) => {
      socket.write(
        encodeDoozerRequest({ ...emptyDoozerRequest, tag: 1, verb: doozerVerbs[verb], ...fields }),
      );
      const [frame] = await once(socket, 'data');
      return !denial.test(decodeDoozerResponse(frame.subarray(4)).errDetail ?? '');
    };
    expect(await isAllowed('ACCESS', { value: bytes(secret) })).toBe(secret !== '');
    expect(await isAllowed('GET', { path: '/etcd/app/a=' })).toBe(secret !== '');
    const allowed = [];
    for (const [verb, getFields] of Object.entries(legacyRequests))
      if (await isAllowed(verb, getFields(0, revision))) allowed.push(verb);
    expect(allowed.sort()).toEqual(words(`REV SELF${ifUser('NOP')}`));
  });

  async function listAllowedRoutes(address: string, routes, headers: object): Promise<string[]> {
    const allowed = new Set<string>();
    for (const [line, { body } = {}] of routes) {
      const [method, target] = line.replace('{n}', '0').split(' ');
      const response = await fetch(`http://${address}${target}`, { method, body, headers });
      const text = await response.text();
      if (response.status === 401 || response.status === 403) continue;
      expect(text, line).not.toMatch(leak);
      allowed.add(target.split('?')[0]);
    }
    return [...allowed].sort();
  }

  it('is denied the routes of the HTTP API', async () => {
    const more = ['?recursive', '/etcd/app/a=', '/etcd/classified/9=', '/ctl/etcd-auth/status'].map(
      (path) => [`GET /v1/tree${path}`],
    );
    expect(await listAllowedRoutes(node.daemon.address, [...mainRoutes, ...more], basic)).toEqual(
      words(
        `/livez /readyz /metrics /v1/tree/${ifUser('/v1/tree /v1/tree/etcd/app/a= /v1/leases/999999999')}`,
      ),
    );
  });

  it('sees no other data in the pages of the web view', async () => {
    const headers = { 'doozer-console': '1', authorization: `Bearer ${secret}` };
    expect(await listAllowedRoutes(node.daemon.webAddress, webRoutes, headers)).toEqual(
      words(
        `/$cluster /$web/main.js${ifUser('/many/ /$ticket /$file /$lock-directories /$health /$directory /$previews /$search')}`,
      ),
    );
  });

  it.for(['/$live', '/$events/'])('sees no other data in the stream %s', async (path) => {
    const socket = new WebSocket(`ws://${node.daemon.webAddress}${path}`, { headers: basic });
    onTestFinished(() => socket.terminate());
    if (secret === '') return expect(once(socket, 'open')).rejects.toThrow('401');
    const messages = on(socket, 'message');
    const readUntil = async (expected: string) => {
      for (let text = ''; !text.includes(expected); expect(text).not.toMatch(leak))
        text = `${(await messages.next()).value[0]}`;
    };
    await once(socket, 'open');
    if (path !== '/$live') return readUntil('/etcd/app/a=');
    socket.send('{"kind":"hello"}');
    socket.send('{"kind":"open","list":"d/etcd/app","pages":1}');
    await readUntil('a=');
    for (const name of reportNames)
      expect(
        JSON.stringify(await fetchReport(node.daemon.webAddress, { name }, basic)),
      ).not.toMatch(leak);
  });

  it('cannot open a peer link', async () => {
    const socket = new WebSocket(`ws://${node.daemon.address}/peer`, { headers: basic });
    await expect(once(socket, 'open')).rejects.toThrow('403');
  });
});
