// Feeds arbitrary JSON to every reader of every file format that is stored in the tree.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatTable, parseTable } from '../../../src/agent/gateway/table-format.ts';
import { Zone } from '../../../src/agent/gateway/zone.ts';
import { decodeUtf8, limits, trimBlanks, utf8 } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { parseInstance, parseRoutes } from '../../../src/core/services/index.ts';
import { authorsVersion, formatStateDigest } from '../../../src/core/tree/index.ts';
import { encodeKeySpace } from '../../../src/core/tree/keys.ts';
import { readAccess } from '../../../src/protocol/index.ts';
import { getNodeHealth } from '../../../src/server/api/rpc/common/health.ts';
import { createTable } from '../../agent/gateway/support/tables.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { serve } from '../../client/fake-server.ts';
import { World } from '../../client/world.ts';
import { accessFile } from '../../server/api/rpc/support/accounts.ts';
import { FakeNode, fakeId, otherId } from '../../server/api/rpc/support/fake-node.ts';
import { get, NativeConversation, request } from '../../server/api/rpc/support/native.ts';
import { LiveViewFixture } from '../../server/api/web/support/page.ts';
import { encodeQuery, readMessage } from '../../support/dns.ts';
import { jsonLike, validInstance } from '../../support/json-shapes.ts';
import { scale } from '../../support/scale.ts';

const instances = jsonLike(validInstance);
const weights = jsonLike(10);
const routes = jsonLike({ '/': 'web', '/api': { service: 'web', tag: 'blue' } });
const accessFiles = jsonLike(JSON.parse(accessFile({ read: ['/**'], write: ['/a'] }, 'app.x')));
const seen = { at: '2026-01-01T00:00:00Z', address: '10.0.0.1' };
const seenFiles = jsonLike({ ...seen, old: seen });
const keySpaces = jsonLike(
  { form: 'uuid', sets: 1 },
  { form: 'number', sets: 1, epoch: 1, next: 5 },
  { form: 'short', sets: 1, next: 5, start: 1, skip: 10 },
);
const good = JSON.stringify({ address: '10.0.0.1:80', static: true });
const crashing = '{"address":"10.0.0.5:80","state":{"toString":1}}';

describe('arbitrary JSON', () => {
  it('in instances, weights and routes does not stop a gateway from serving the valid instance', async () => {
    const property = fc.property(instances, weights, routes, (instance, weight, route) => {
      const { table, lines } = createTable({
        ...{ '/service/web/a': instance, '/service/web/a.weight': weight },
        ...{ '/service/web/good': good, '/route/shop': route },
      });
      expect(table.endpoints('web')?.map(({ id }) => id)).toContain('good');
      for (const { state } of table.usableEndpoints('web', null) ?? [])
        expect(state).toBeTypeOf('string');
      table.findRoute('shop', '/api');
      const zone = new Zone({
        directory: table,
        domain: 'doozer',
        nameServerAddresses: () => [],
        random: () => 0,
      });
      const answer = zone.answer(encodeQuery('web.service.doozer', 'SRV'), true);
      expect(readMessage(Buffer.from(answer ?? [])).rcode).toBe('NOERROR');
      const saved = table.toSavedTable(0);
      expect(saved && parseTable(formatTable(saved))).toHaveProperty('services');
      expect(lines.join()).not.toContain('internal error');
    });
    await fc.assert(property, { numRuns: scale(500) });
  });

  it('in instances does not break client.service()', async () => {
    const world = new World();
    world.cluster.set('/service/web/good', good);
    for (const [i, body] of [
      crashing,
      ...(await fc.sample(instances, { numRuns: 100 })),
    ].entries()) {
      world.cluster.set(`/service/web/i${i}`, body);
    }
    const web = await world.client().service('web');
    expect(web.endpoints.map(({ id }) => id)).toContain('good');
    web.close();
  });

  it('in services and /ctl/node does not break the web view or the health report', async () => {
    const gallery = new LiveViewFixture();
    const page = gallery.page();
    page.ask({ kind: 'cluster', on: true });
    const names = ['addr', 'applied', 'hostname', 'version', 'state', 'writable'];
    const nodeFiles = [fakeId, otherId].flatMap((id) =>
      names.map((name) => `/ctl/node/${id}/${name}`),
    );
    const property = fc.property(instances, weights, async (instance, other) => {
      gallery.node.set('/service/web/a', instance);
      for (const path of ['/service/web/a.weight', '/ctl/cal/0', ...nodeFiles])
        gallery.node.set(path, other);
      await gallery.pass(600);
      expect(getNodeHealth(gallery.node, null).members).toHaveLength(2);
    });
    await fc.assert(property, { numRuns: scale(100) });
    expect([page.closedFor, page.all('refused')]).toEqual([null, []]);
  });

  it('in /ctl/access grants permissions only if the entry is valid', async () => {
    const property = fc.property(accessFiles, (body) => {
      const node = new FakeNode();
      node.found();
      node.set('/ctl/access/app', accessFile({ read: ['/**'] }, 'app.x'));
      const talk = new NativeConversation({ node, rw: 'secret', secret: 'app.x' });
      node.set('/ctl/access/app', body);
      const isValid = typeof readAccess(utf8(body)) !== 'string';
      expect(talk.ask(get('/a'))).toMatch(isValid ? /value|DENIED/ : /DENIED/);
    });
    await fc.assert(property, { numRuns: scale(300) });
  });

  it('in a /ctl/keys file that predates key spaces never makes apply throw', async () => {
    const property = fc.property(keySpaces, (body) => {
      const node = new FakeNode();
      node.found({}, authorsVersion - 1);
      node.set('/ctl/keys/k', body);
      node.apply({ kind: 'raiseVersion', behaviourVersion: authorsVersion });
      const talk = new NativeConversation({ node });
      expect(talk.ask(request('keys', { space: 'k' }))).toMatch(
        /^1 (keys \w+ 1 from \d+|ERR_BAD_ARGUMENT.*)$/,
      );
      expect(formatStateDigest(node.view())).not.toBe('');
    });
    const deep = `{"form":"uuid","sets":1,"x":${'['.repeat(50_000)}${']'.repeat(50_000)}}`;
    const negative = '{"form":"short","sets":1,"next":-1,"start":1,"skip":1}';
    await fc.assert(property, { numRuns: scale(300), examples: [[deep], [negative]] });
  });

  it('in a key space is serialised exactly like JSON.stringify', async () => {
    await fc.assert(
      fc.property(fc.json(), (text) => {
        const space = { form: 'uuid', sets: 1, other: JSON.parse(text) } as const;
        expect(decodeUtf8(encodeKeySpace(space))).toBe(JSON.stringify(space));
      }),
    );
  });
});

describe('CLI commands', () => {
  async function commandsOn(files: Iterable<readonly [string, string]>) {
    const cluster = new FakeCluster();
    for (const [path, body] of files) cluster.set(path, body);
    const { address } = await serve(cluster);
    return async (line: string) => {
      const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}` });
      expect(await doozer(line.split(' '), terminal), terminal.errors).toBe(0);
      return terminal.output + terminal.errors;
    };
  }

  it('succeed with arbitrary JSON in every file format', async () => {
    const formats = [
      ['/service/web/i@', instances],
      ['/service/web/i@.weight', weights],
      ['/route/h@', routes],
      ['/ctl/access/c@', accessFiles],
      ['/ctl/seen/c@', seenFiles],
      ['/ctl/keys/k@', keySpaces],
      ['/lock/l/0000000000000@', weights],
    ] as const;
    const files = [];
    for (const [path, bodies] of formats) {
      for (const [i, body] of (await fc.sample(bodies, { numRuns: 100 })).entries())
        files.push([path.replace('@', `${100 + i}`), body]);
    }
    const run = await commandsOn(files);
    for (const line of ['services', 'services web', 'route', 'access', 'keys', 'locks']) {
      expect(await run(line)).not.toContain('internal error');
      expect(await run(`-json ${line}`)).toContain('{"');
    }
  });

  it('show why a file is ignored', async () => {
    const run = await commandsOn([
      ['/service/web/a', crashing],
      ['/service/db/a', good],
      ['/service/db/a.weight', '{}'],
      ['/route/shop', '{"/":{"service":{"toString":1}}}'],
      ['/route/Shop', '{"/":"web"}'],
      ['/ctl/access/app', '{"read":{"toString":1}}'],
      ['/ctl/access/App', accessFile({ read: ['/**'] }, 'App.x')],
    ]);
    expect(await run('services')).toMatch(
      /its weight file is ignored.*\n.*a ignored: "state" must be one of/,
    );
    expect(await run('route')).toMatch(
      /Shop .*must be lower case.*\n.*shop .*must map to a service/,
    );
    expect(await run('access')).toMatch(
      /not a valid client name.*\n.*"read" must be a list of globs/,
    );
  });
});

it('rejects nesting beyond the limit in every format, but not brackets in a string', () => {
  const nested = (depth: number) => `${'['.repeat(depth)}${']'.repeat(depth)}`;
  const file = (extra: string) => utf8(`{"address":"10.0.0.1:80","x":${extra}}`);
  expect(parseInstance(file(nested(limits.jsonDepthMax - 1)))).toHaveProperty('address');
  expect(parseInstance(file(JSON.stringify(`\\"${nested(100)}`)))).toHaveProperty('address');
  for (const parse of [parseInstance, parseRoutes, readAccess]) {
    expect(parse(file(nested(limits.jsonDepthMax)))).toContain('nested more than');
  }
});

it('trims a maximum-size value with inner whitespace', () => {
  // A backtracking regular expression would not finish on this input.
  const text = `1${' '.repeat(limits.valueBytesMax - 4)}2`;
  expect(trimBlanks(` ${text}\n`) === text).toBe(true);
});
