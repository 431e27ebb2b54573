// Unreadable data must not leak. If two trees differ only in what a client may not read, every
// request in every protocol must return the same response on both.

import { expect, test } from 'vitest';
import {
  createPrng,
  decodeUtf8,
  type LeaseId,
  type Prng,
  utf8,
} from '../../../../src/base/index.ts';
import { compileGlob, type Glob, type Path, path } from '../../../../src/core/paths/index.ts';
import {
  CursorCache,
  children,
  type ListingSource,
  listMatches,
  listNames,
  scanEach,
  scanIsDirectory,
  scanStat,
  stat,
} from '../../../../src/core/tree/index.ts';
import { systemRandom } from '../../../../src/io/system/index.ts';
import type { DoozerRequest, DoozerResponse } from '../../../../src/protocol/legacy/index.ts';
import type { NativeRequest } from '../../../../src/protocol/native/index.ts';
import { nativeProtocol } from '../../../../src/protocol/native/index.ts';
import { Scope } from '../../../../src/server/api/rpc/auth/scope.ts';
import { ScopedViews } from '../../../../src/server/api/rpc/auth/scoped-views.ts';
import {
  type LegacySession,
  type NativeSession,
  Server,
} from '../../../../src/server/api/rpc/index.ts';
import {
  LegacyEventStream,
  LiveView,
  type WebStream,
} from '../../../../src/server/api/web/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { strictErrors } from '../../../support/internal-errors.ts';
import { scale } from '../../../support/scale.ts';
import { finish } from '../../../support/scan.ts';
import { accessFile, type Patterns, sha256 } from './support/accounts.ts';
import { request as asked, describe as told } from './support/doozer.ts';
import { FakeNode } from './support/fake-node.ts';
import { changeHidden, isWritablePath, oneOf, randomGlob, randomPath } from './support/hidden.ts';
import { request } from './support/native.ts';
import { silentLogger } from './support/silent.ts';

const compiled = (text: string): Glob => compileGlob(text) as Glob;
const isHidden = (at: string) => /^\/ctl\/(access|seen)(\/|$)/.test(at);

function all<T>(source: ListingSource<T>, after: Path | null = null): T[] {
  const items: T[] = [];
  finish(scanEach(source, after, (item) => items.push(item) > 0));
  return items;
}

test('a scoped view contains exactly the matching files, for every query and start position', () => {
  const rng = createPrng(1);
  for (let run = 0; run < scale(80); run++) {
    const node = new FakeNode();
    for (let i = 0; i < 30; i++)
      node.apply({ kind: 'set', path: randomPath(rng), body: utf8(''), guard: -1 });
    for (const name of ['access/x', 'seen/x', 'y'].slice(rng.below(3)))
      node.set(`/ctl/${name}`, '');
    const globs = Array.from({ length: 1 + rng.below(3) }, () => compiled(randomGlob(rng)));
    const seen = new ScopedViews(new Scope(globs, [], null)).filter(node.state);
    const mayRead = (at: Path) => !isHidden(at) && globs.some((glob) => glob.matches(at));
    const expected = new FakeNode();
    for (const [at] of node.state.files.entries()) if (mayRead(at)) expected.set(at, '');
    const paths = [...expected.state.files.entries()].map(([at]) => at);
    const context = `${globs.map(({ text }) => text).join(' ')} in ${[...node.state.files.entries()].map(([at]) => at).join(' ')}`;
    expect(
      all(listMatches(seen, compiled('/**'))).map((found) => found.path),
      context,
    ).toEqual(paths);
    for (const target of [
      path('/'),
      path('/ctl'),
      ...Array.from({ length: 20 }, () => randomPath(rng)),
    ]) {
      const from = [...expected.state.files.entries(target)]
        .map(([at]) => at)
        .filter((at) => at !== target);
      expect(
        all(listMatches(seen, compiled('/**')), target).map((found) => found.path),
        `${target}: ${context}`,
      ).toEqual(from);
      expect(finish(scanIsDirectory(seen, target)), context).toBe(
        expected.state.directories.has(target),
      );
      expect(seen.files.has(target), context).toBe(expected.state.files.has(target));
      const { kind, ...details } = stat(expected.state, target);
      for (const cursors of [null, new CursorCache(1000)]) {
        expect(finish(scanStat(seen, target, cursors)), `${target}: ${context}`).toMatchObject(
          kind === 'directory' ? { kind, ...details } : { kind },
        );
      }
      expect(all(listNames(seen, target))).toEqual([...children(expected.state, target)]);
    }
    const glob = compiled(randomGlob(rng));
    expect(
      all(listMatches(seen, glob)).map((found) => found.path),
      glob.text,
    ).toEqual(paths.filter((at) => glob.matches(at)));
  }
});

/** A tree, with one client connected to it through every front end. */
class Fixture {
  readonly node = new FakeNode();
  readonly clock = new FakeClock();
  readonly heard: unknown[] = [];
  readonly #server = new Server({
    shouldRethrow: true,
    node: this.node,
    clock: this.clock,
    random: systemRandom(),
    logger: silentLogger,
    secrets: { rw: 'w', ro: '' },
    sha256,
    nodeInfo: { address: () => '127.0.0.1:8046', version: 'test' },
  });
  readonly native: NativeSession;
  readonly doozer: LegacySession;
  readonly page: WebStream;

  constructor(rights: Patterns) {
    this.node.found();
    this.node.set('/ctl/access/app', accessFile(rights, 'app.one'));
    const record = (what: unknown) => void this.heard.push(what);
    const hello = {
      version: nativeProtocol.newest,
      clusterName: null,
      secret: 'app.one',
      client: '',
    };
    const sink = { sendReply: record, hasCapacity: () => true };
    const { session } = this.#server.openNativeSession(hello, sink, () => {});
    if (session === null) throw new Error('the secret was rejected');
    this.native = session;
    const sendResponse = (response: DoozerResponse) => record(told(response));
    this.doozer = this.#server.openLegacySession(
      { sendResponse, dropConnection: record, hasCapacity: () => true },
      () => {},
    );
    this.doozer.handle(asked('ACCESS', { value: 'app.one' }));
    const verdict = this.#server.authenticate('app.one', '');
    if (verdict.kind !== 'accepted') throw new Error('the secret was rejected');
    const { node } = verdict.permissions;
    const frames = (frame: Uint8Array) => {
      const messages: { kind?: string }[] = [JSON.parse(decodeUtf8(frame))].flat();
      // Cluster-wide totals are not confidential.
      record(messages.filter(({ kind }) => kind !== 'now'));
    };
    const web = {
      send: frames,
      unsentBytes: () => 0,
      hasMemoryFor: () => true,
      setQueuedBytes: () => {},
      close: record,
    };
    const live = new LiveView({
      memory: this.#server.memory,
      scheduler: this.#server.scheduler,
      errors: strictErrors,
      node: this.node,
      clock: this.clock,
      health: () => this.#server.health(),
      obstacles: () => this.#server.obstacles(),
      address: () => '',
      version: 'test',
      saveSeconds: null,
    });
    live.start();
    this.page = live.open(web, node);
    this.#observe({ kind: 'hello', from: null, cluster: null });
    for (const list of ['d/', 'd/a', 'f/**']) this.#observe({ kind: 'open', list, pages: 1 });
    new LegacyEventStream({
      node,
      errors: strictErrors,
      clock: this.clock,
      sink: web,
      lane: this.#server.scheduler.createLane(),
      loadValues: live.loadValues,
      directory: '/',
    }).start();
  }

  #observe(what: object): void {
    this.page.onMessage(JSON.stringify(what));
  }

  ask(question: AnyRequest): void {
    if ('verb' in question) this.doozer.handle(question);
    else if ('look' in question) this.#observe({ kind: 'look', path: question.look });
    else this.native.handle(question);
    this.clock.pass(50);
    this.clock.runAll();
  }
}

type AnyRequest = NativeRequest | DoozerRequest | { readonly look: Path };

function randomRequest(rng: Prng, tag: number, newest: number, index: number): AnyRequest {
  const at = oneOf(rng, [randomPath(rng), path('/'), path('/ctl'), path('/ctl/seen/x')]);
  const glob = oneOf(rng, [randomGlob(rng), '/**', '/ctl/**', at]);
  const rev = oneOf(rng, [null, null, newest - rng.below(5)]);
  const page = { tag, rev, offset: rng.below(4), limit: 1 + rng.below(4) };
  const lease = rng.below(index + 2) as LeaseId;
  const guess = { session: lease, seq: 1 + rng.below(2), ackedBelow: 1 };
  const inSession = rng.below(4) === 0 ? guess : {};
  const tied = rng.below(4) === 0 ? { lease } : {};
  const body = utf8(String(rng.below(3)));
  const guard = { rev: oneOf(rng, [-1, -1, 0, newest, -5]) };
  const exists = { kind: 'exists', path: randomPath(rng), exists: true };
  const get = { kind: 'get', path: randomPath(rng) };
  const put = { kind: 'set', path: at, body, lease: 0, ...guard };
  const old = { path: rng.below(2) === 0 ? at : glob, offset: rng.below(3), rev: newest };
  return oneOf<() => AnyRequest>(rng, [
    () => request('get', { tag, path: at, rev }),
    () => request('stat', { tag, path: at, rev }),
    () => request('list', { path: at, ...page }),
    () => request('walk', { glob, ...page }),
    () => request('wait', { tag, glob, rev: newest - rng.below(9) }),
    () => request('watch', { tag, glob, from: newest - rng.below(9), previous: true }),
    () => request('lease', { tag, lease }),
    () => request('leaseList', { tag, after: null }),
    () => request('usage', { tag, path: at, depth: rng.below(3), after: null }),
    () => request('keepAlive', { tag, leases: [lease, 2 as LeaseId], renew: rng.below(2) === 0 }),
    () => request('set', { tag, path: at, body, ...guard, ...inSession, ...tied }),
    () => request('delete', { tag, path: at, ...guard, ...inSession }),
    () => request('count', { tag, path: at, delta: 1, ...guard, ...inSession }),
    () =>
      request('expiringCount', { tag, path: at, delta: 1, lengthMs: 1000, ...guard, ...inSession }),
    () => request('create', { tag, prefix: `${at}/`, body, ...inSession, ...tied }),
    () =>
      request('transact', { tag, compares: [exists], ifTrue: [get], ifFalse: [get], ...inSession }),
    () => request('transact', { tag, compares: [], ifTrue: [put, get], ...inSession }),
    () => request('grant', { tag, lengthMs: 1000, window: rng.below(2), ...inSession }),
    () => request('enqueue', { tag, prefix: `${at}/`, body, lengthMs: 1000, ...inSession }),
    () => request('revoke', { tag, lease, ...inSession }),
    () => asked(oneOf(rng, ['GET', 'STAT', 'GETDIR', 'WALK', 'WAIT', 'SET', 'DEL']), old),
    () => ({ look: at }),
  ])();
}

test('gives identical responses on two trees that differ only in unreadable data', () => {
  let [answers, conflicts] = [0, 0];
  const seeds = scale(40, 10);
  for (let seed = 1; seed <= seeds; seed++) {
    const rng = createPrng(seed);
    const some = () => Array.from({ length: rng.below(3) }, () => randomGlob(rng));
    const rights = { read: [randomGlob(rng), ...some()], write: some() };
    const globs = [...rights.read, ...rights.write].map(compiled);
    const mayRead = (at: Path) => globs.some((glob) => glob.matches(at));
    const fixtures = [new Fixture(rights), new Fixture(rights)] as const;
    const [one, other] = fixtures;
    const isSame = (context: () => string) => {
      const [heard, otherObserved] = fixtures.map((fixture) =>
        JSON.stringify(fixture.heard.splice(0)),
      );
      answers += 1;
      if (heard === otherObserved) return true;
      // A write that conflicts with a hidden file has to fail, so this difference is allowed.
      if (!`${heard}${otherObserved}`.includes('read the conflicting path')) {
        expect(heard, `seed ${seed}, ${JSON.stringify(rights)}: ${context()}`).toBe(otherObserved);
      }
      conflicts += 1;
      return false;
    };
    for (let step = 1; step <= 60; step++) {
      const ofLeases = rng.below(4) === 0;
      for (const { node } of fixtures) changeHidden(node, rng, mayRead, ofLeases);
      const at = randomPath(rng);
      if (mayRead(at) && fixtures.every(({ node }) => isWritablePath(node, at))) {
        for (const { node } of fixtures) node.set(at, String(step));
      }
      const { revision: newest, appliedIndex } = one.node.state;
      expect([newest, appliedIndex]).toEqual([
        other.node.state.revision,
        other.node.state.appliedIndex,
      ]);
      const question = randomRequest(rng, step, newest, appliedIndex);
      for (const fixture of fixtures) fixture.ask(question);
      if (!isSame(() => JSON.stringify(question))) break;
    }
  }
  expect(answers).toBeGreaterThan(25 * seeds);
  expect(conflicts).toBeLessThan(seeds);
});
