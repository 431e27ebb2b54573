// Reads that examine many files run in slices. Work is counted in iterations of the event loop, never timed.
import { describe, expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { Pins } from '../../../../src/core/watch/pins.ts';
import { nativeProtocol } from '../../../../src/protocol/native/index.ts';
import { accessFile } from './support/accounts.ts';
import { LegacyConversation } from './support/doozer.ts';
import { NativeConversation, request, describe as text } from './support/native.ts';

const tiny = { scanSliceSteps: 20 };
const files = 400;
/** The minimum number of iterations that a scan over all files takes. */
const iterationsMin = files / (tiny.scanSliceSteps * limits.scanSlices);

function fill(node) {
  for (let i = 0; i < files; i++) node.set(`/app/${1000 + i}/x`, '');
  node.set('/z/public/a', '');
}

function serve(more = {}) {
  const conversation = new NativeConversation({
    rw: 'w',
    secret: 'w',
    limits: { ...tiny, ...more },
  });
  conversation.node.found();
  conversation.node.set('/ctl/access/app', accessFile({ read: ['/**/public/**'] }, 'app.one'));
  fill(conversation.node);
  const connect = (secret = 'w', version = nativeProtocol.newest) => {
    const replies = [];
    const sink = { sendReply: (reply) => replies.push(reply), hasCapacity: () => true };
    const hello = { version, clusterName: null, secret, client: 'test' };
    const { session } = conversation.server.openNativeSession(hello, sink, () => {});
    const send = (kind, fields) => session.handle(request(kind, fields));
    const ask = (kind, fields) => {
      send(kind, fields);
      conversation.clock.runAll();
      return replies.at(-1);
    };
    return { session, replies, send, ask };
  };
  return {
    node: conversation.node,
    clock: conversation.clock,
    server: conversation.server,
    connect,
  };
}

describe('a long scan', () => {
  test.each([
    ['w', 'walk', { glob: '/**/public/*' }, /files @\d+ \/z\/public\/a@\d+$/],
    ['app.one', 'walk', { glob: '/**' }, /files @\d+ \/z\/public\/a@\d+$/],
    ['app.one', 'list', { path: '/' }, /names @\d+ z$/],
    ['app.one', 'list', { path: '/app' }, /ERR_NO_ENTRY/],
    ['app.one', 'stat', { path: '/' }, /directory rev=0 count=1$/],
    ['app.one', 'get', { path: '/app' }, /ERR_ACCESS_DENIED/],
  ])('yields and completes: %s, %s %j', (secret, kind, fields, expected) => {
    const { clock, connect } = serve();
    const { replies, send } = connect(secret);
    send(kind, fields);
    expect(replies).toEqual([]);
    expect(clock.runAll()).toBeGreaterThanOrEqual(iterationsMin);
    expect(replies.map(text)).toEqual([expect.stringMatching(expected)]);
  });

  test('yields to the event loop while it skips files created after its revision', () => {
    const { clock, connect } = serve();
    const { replies, send } = connect();
    send('walk', { glob: '/app/**', rev: 2 });
    expect(clock.runAll()).toBeGreaterThanOrEqual(iterationsMin);
    expect(replies[0].more).toBe(false);
  });

  test('does not see writes that happen while it pauses', () => {
    const { clock, connect, node } = serve();
    const { replies, send } = connect();
    send('walk', { glob: '/**/public/*' });
    node.set('/z/public/b', '');
    clock.runAll();
    expect(replies[0].files.map(({ path }) => path)).toEqual(['/z/public/a']);
  });

  test('restarts at the latest state if it specified no revision and its view is compacted', () => {
    const { clock, connect, node } = serve();
    const [latest, fixed] = [connect(), connect()];
    latest.send('walk', { glob: '/**/public/*' });
    fixed.send('walk', { glob: '/**/public/*', rev: node.state.revision });
    node.set('/z/public/b', '');
    node.forget(node.state.revision);
    clock.runAll();
    expect(latest.replies[0].files.map(({ path }) => path)).toEqual(['/z/public/a', '/z/public/b']);
    expect(fixed.replies[0].code).toBe('ERR_COMPACTED');
  });

  test('delays neither pings nor short reads, on its own connection or another', () => {
    const { clock, connect } = serve();
    const [busy, other] = [connect(), connect()];
    busy.send('walk', { tag: 1, glob: '/**/none' });
    busy.send('ping', { tag: 2 });
    busy.send('list', { tag: 3, path: '/z' });
    other.send('list', { path: '/z' });
    expect(other.replies).toHaveLength(1);
    clock.turn();
    expect(busy.replies.map(({ tag }) => tag)).toEqual([2, 3]);
  });

  test('gets as much time as a hundred scans of another connection together', () => {
    const { clock, connect } = serve();
    const [greedy, modest] = [connect(), connect()];
    for (let tag = 1; tag <= 100; tag++) greedy.send('walk', { tag, glob: `/**/none${tag}` });
    modest.send('walk', { glob: '/**/none' });
    while (modest.replies.length === 0) clock.turn();
    expect(greedy.replies.length).toBeLessThanOrEqual(1);
    clock.runAll();
    expect(greedy.replies).toHaveLength(100);
  });

  test('stops when it is cancelled or its connection closes', () => {
    const { clock, connect } = serve();
    const { replies, send, session } = connect();
    for (let tag = 1; tag <= 20; tag++) send('walk', { tag, glob: '/**/none' });
    send('cancel', { tag: 1 });
    session.close();
    expect(clock.runAll()).toBe(1);
    expect(replies.map(text)).toEqual(['1 ERR_CANCELLED']);
    expect(session.client.pendingRequestCount).toBe(0);
  });

  test('omits files that the client lost permission for during the scan', () => {
    const { clock, connect, node } = serve();
    node.set('/a/public/first', '');
    const { replies, send } = connect('app.one');
    send('walk', { glob: '/**' });
    node.set('/ctl/access/app', accessFile({ read: ['/z/**'] }, 'app.one'));
    clock.runAll();
    expect(replies[0].files.map(({ path }) => path)).toEqual(['/z/public/a']);
  });

  test('fails only its own request if it throws after a pause', () => {
    const conversation = new NativeConversation({ limits: tiny, rethrows: false });
    fill(conversation.node);
    conversation.session.handle(request('walk', { glob: '/**/none' }));
    conversation.node.viewAt = () => {
      throw new TypeError('injected');
    };
    conversation.clock.runAll();
    expect(conversation.replies.map(text)).toEqual(['1 ERR_INTERNAL']);
    expect(conversation.session.client.pendingRequestCount).toBe(0);
  });
});

describe('a page that takes too long', () => {
  test('ends empty, and the next request continues the scan', () => {
    const { ask } = serve({ pageMs: 0 }).connect();
    const paths = [];
    let page = ask('walk', { glob: '/**/1?00/x' });
    for (let pages = 1; ; pages++) {
      expect(pages).toBeLessThan(files / 5);
      paths.push(...page.files.map(({ path }) => path));
      if (!page.more) break;
      page = ask('walk', { glob: '/**/1?00/x', rev: page.at, after: paths.at(-1) ?? null });
    }
    expect(paths).toEqual(['/app/1000/x', '/app/1100/x', '/app/1200/x', '/app/1300/x']);
  });
});

test('a listing starts after a name or path, and rejects an invalid one', () => {
  const { ask } = serve().connect();
  expect(ask('list', { path: '/app', after: '1397' }).names).toEqual(['1398', '1399']);
  expect(ask('walk', { glob: '/z/**', after: '/app' }).files).toHaveLength(1);
  expect(ask('walk', { glob: '/z/public/a', after: '/z/public/a' }).files).toEqual([]);
  for (const after of ['a/b', '', 'é']) {
    expect(ask('list', { path: '/app', after }).code).toBe('ERR_BAD_ARGUMENT');
  }
  expect(ask('walk', { glob: '/**', after: 'x' }).code).toBe('ERR_BAD_ARGUMENT');
});

test('a listing after a name does not reveal that a hidden directory exists', () => {
  const { ask } = serve().connect('app.one');
  for (const after of ['1000', 'a/b']) {
    const [hidden, missing] = ['/app', '/none'].map((path) => ask('list', { path, after }));
    expect(hidden.code).toBe(missing.code);
  }
  expect(ask('list', { path: '/z', after: 'public' })).toMatchObject({ names: [], more: false });
});

test('a listing that was started on another node keeps its revision readable between slow page requests', () => {
  const { connect, node } = serve({ pageEntriesMax: 150 });
  const at = node.state.revision;
  const pins = new Pins(1e9);
  node.pin = (revision, step) =>
    step === 'end'
      ? pins.release(revision, false)
      : pins.pin(revision, node.viewAt(revision), step === 'begin', {
          oldestRevision: 1,
          bytes: 0,
        });
  const { ask } = connect();
  const pinned = ['1049', '1199', '1349'].map((after) => {
    ask('list', { path: '/app', limit: 1000, after, rev: at });
    return pins.viewAt(at) !== null;
  });
  expect(pinned).toEqual([true, true, false]);
});

test('a listing pins its revision from its first page to its last', () => {
  const { connect, node } = serve({ scanSliceSteps: 10_000, pageEntriesMax: 150 });
  const steps = [];
  node.pin = (revision, step) => steps.push(`${step} ${revision}`);
  const { ask } = connect();
  // Neither a complete listing nor a request for the first few entries needs a pin.
  ask('list', { path: '/z', limit: 1000 });
  ask('list', { path: '/app', limit: 10 });
  // Nor does a slice from the middle that has all the entries that were asked for.
  ask('list', { path: '/app', limit: 120, after: '1010' });
  ask('walk', { glob: '/app/**', limit: 120, after: '/app/1010' });
  const { at } = ask('list', { path: '/app', limit: 1000 });
  for (const offset of [150, 300]) ask('list', { path: '/app', limit: 1000, offset, rev: at });
  expect(steps).toEqual([`begin ${at}`, `continue ${at}`, `end ${at}`]);
});

describe('in the legacy protocol', () => {
  test('reads at a distant offset yield, and respond in request order', () => {
    const conversation = new LegacyConversation({ limits: tiny });
    fill(conversation.node);
    conversation.ask('WALK', { tag: 1, path: '/app/**', offset: files - 1 });
    conversation.ask('GET', { tag: 2, path: '/z/public/a' });
    conversation.ask('GETDIR', { tag: 3, path: '/app', offset: files - 1 });
    conversation.ask('STAT', { tag: 4, path: '/z' });
    expect(conversation.answers).toEqual([]);
    expect(conversation.clock.runAll()).toBeGreaterThanOrEqual(2 * iterationsMin);
    expect(conversation.answers).toEqual([
      'tag=1 flags=4 rev=400 path=/app/1399/x value=""',
      'tag=2 rev=401 value=""',
      'tag=3 path=1399',
      'tag=4 rev=-2 len=1',
    ]);
  });

  test('a listing at a fixed revision keeps that revision readable until it ends with a RANGE error', () => {
    const conversation = new LegacyConversation();
    for (const name of 'ab') conversation.node.set(`/${name}`, '');
    const steps = [];
    conversation.node.pin = (revision, step) => steps.push(`${step} ${revision}`);
    for (const offset of [0, 1, 2]) conversation.ask('GETDIR', { path: '/', offset, rev: 2 });
    expect(steps).toEqual(['begin 2', 'continue 2', 'end 2']);
  });

  test('WAIT searches a long history in slices', () => {
    const conversation = new LegacyConversation();
    for (let i = 0; i < 2 * limits.catchUpRevisions; i++) conversation.node.set('/busy', '');
    conversation.node.set('/quiet', '');
    expect(conversation.ask('WAIT', { path: '/q*', rev: 1 })).toBe('nothing');
    conversation.clock.runAll();
    expect(conversation.answers).toEqual([expect.stringContaining('path=/quiet')]);
    expect(conversation.session.client.pendingRequestCount).toBe(0);
  });
});
