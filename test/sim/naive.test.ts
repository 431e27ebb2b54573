// Differential test: the reference model and the real tree must produce the same replies and events
// for random commands.

import { expect, test } from 'vitest';
import { matchesPartially } from '../../sim/checkers/matches-partially.ts';
import { ReferenceModel } from '../../sim/checkers/naive/model.ts';
import { listQuotas } from '../../sim/checkers/naive/quotas.ts';
import type { NaiveTree } from '../../sim/checkers/naive/tree.ts';
import { describeReply } from '../../sim/checkers/tree/describe.ts';
import {
  bootNumber,
  clusterTime,
  createPrng,
  type LeaseId,
  logIndex,
  type Prng,
  type SessionId,
  term,
  utf8,
} from '../../src/base/index.ts';
import { compileGlob, type Glob, path } from '../../src/core/paths/index.ts';
import {
  apply,
  type Command,
  type CommandEnvelope,
  type Compare,
  children,
  emptyTree,
  fileAt,
  formatQuotaLimits,
  isDirectory,
  newestVersion,
  type Operation,
  type QuotaLimits,
  type TreeState,
  toQuotaFile,
  type Write,
  walk,
} from '../../src/core/tree/index.ts';
import { scale } from '../support/scale.ts';
import { id } from './checkers-support.ts';

const paths = ['/a', '/b', '/a/b', '/n', '/n/m', '/q', '/ctl/err', '/c'].map((text) => path(text));

/** The authors of the random commands. */
const authors = ['', 'operator', 'deploy', 'web'].map((name) => ({ name, address: '::1' }));

class CommandGenerator {
  readonly #prng: Prng;
  readonly leases: number[] = [];

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  below(n: number): number {
    return this.#prng.below(n);
  }

  among<T>(...values: readonly T[]): T {
    return values[this.below(values.length)] as T;
  }

  lease(): LeaseId {
    return (this.below(3) > 0 ? 0 : this.among(...this.leases, 999)) as LeaseId;
  }

  write(state: TreeState): Write {
    const at = this.among(...paths);
    const guard = this.among(-1, -1, -1, 0, state.revision - this.below(9), -2);
    switch (this.below(6)) {
      case 0:
      case 1:
        return {
          kind: 'set',
          path: at,
          body: utf8(`${this.below(5)}`),
          guard,
          lease: this.lease(),
        };
      case 2:
        return { kind: 'delete', path: at, guard };
      case 3: {
        const prefix = this.among('/q/', '/s-', '/a/b', 'bad');
        return { kind: 'create', prefix, body: utf8('s'), lease: this.lease() };
      }
      default: {
        const delta = this.among(1, -7, 0, 2 ** 53 - 1);
        return { kind: 'count', path: this.among(path('/n'), at), delta, guard };
      }
    }
  }

  operation(state: TreeState): Operation {
    return this.below(4) === 0 ? { kind: 'get', path: this.among(...paths) } : this.write(state);
  }

  compare(state: TreeState): Compare {
    const at = this.among(...paths);
    const relation = this.among('equal', 'unequal', 'less', 'greater');
    switch (this.below(5)) {
      case 0:
        return { kind: 'exists', path: at, exists: this.below(2) === 0 };
      case 1:
        return { kind: 'lease', path: at, lease: this.lease(), equal: this.below(2) === 0 };
      case 2:
        return { kind: 'value', path: at, relation, body: utf8(`${this.below(5)}`) };
      default: {
        const file = state.files.get(at);
        const revision = this.among<number>(0, file?.created ?? 0, file?.changed ?? 3);
        return { kind: this.among('created', 'changed'), path: at, relation, revision };
      }
    }
  }

  keys(): Command {
    const form = this.among('uuid', 'number', 'short');
    const begins = { start: null, skip: null, begin: null };
    return { kind: 'takeKeys', space: form, form, count: 1 + this.below(9), random: 7, ...begins };
  }

  quota(): Command {
    const at = toQuotaFile(path(this.among('/', '/a', '/a/b', '/n', '/q')));
    if (this.below(3) > 0) return { kind: 'delete', path: at, guard: -1 };
    const limits = this.among<QuotaLimits>(
      { filesMax: this.below(4), bytesMax: null },
      { filesMax: null, bytesMax: 403 + this.below(900) },
    );
    return { kind: 'set', path: at, body: formatQuotaLimits(limits), guard: -1 };
  }

  command(state: TreeState): Command {
    if (this.below(20) === 0) return this.quota();
    if (this.below(20) === 0) return this.keys();
    if (this.below(10) === 0) {
      const prefix = this.among('/', '/a/', '/a/b/', '/a/n', '/q/');
      return { kind: 'enqueue', prefix, body: utf8('me'), lengthMs: this.among(500, 1000, 1000) };
    }
    if (this.below(10) === 0) {
      const count = { kind: 'count', path: this.among(path('/n'), ...paths), delta: 2 } as const;
      return { ...count, guard: this.among(-1, -1, 0, -2), lengthMs: this.among(500, 1000, 1000) };
    }
    const operations = (): Operation[] =>
      Array.from({ length: this.below(4) }, () => this.operation(state));
    switch (this.below(8)) {
      case 0:
        return { kind: 'grant', lengthMs: this.among(500, 1000), window: this.among(0, 1, 2, 3) };
      case 1:
        return { kind: 'revoke', lease: this.among(...this.leases, 999) as LeaseId };
      case 2: {
        const leases = [this.lease(), this.lease()];
        return { kind: 'expire', leases, term: term(this.among(1, 1, 2)) };
      }
      case 3:
      case 4: {
        const compares = Array.from({ length: this.below(3) }, () => this.compare(state));
        return { kind: 'transaction', compares, ifTrue: operations(), ifFalse: operations() };
      }
      default:
        return this.write(state);
    }
  }
}

function compare(tree: NaiveTree, state: TreeState): void {
  const { revision } = state;
  expect(new Set(listQuotas(tree, revision))).toEqual(new Set(state.quotas.list()));
  for (const at of ['/', ...paths].map((text) => path(text))) {
    expect(matchesPartially(tree.fileAt(at, revision), fileAt(state, at))).toBe(true);
    expect(tree.isDirectory(at, revision)).toBe(isDirectory(state, at));
    if (isDirectory(state, at)) {
      expect(tree.namesAt(at, revision)).toEqual([...children(state, at)]);
    }
  }
  for (const text of ['/**', '/*', '/a/**', '/a*', '/**/b', '/?', '/a/b', '/x/**']) {
    const found = [...walk(state, compileGlob(text) as Glob)];
    expect(tree.walk(text, revision).map(([at]) => at)).toEqual(found.map((one) => one.path));
  }
}

test('the reference model matches the tree for random commands', () => {
  const seen = new Map<string, number>();
  for (let seed = 1; seed <= scale(20); seed++) {
    const generator = new CommandGenerator(createPrng(seed));
    const model = new ReferenceModel();
    model.tree.behaviourVersion = newestVersion;
    const states: TreeState[] = [];
    let state: TreeState = { ...emptyTree(), behaviourVersion: newestVersion };
    for (let n = 0; n < 1000; n++) {
      if (state.leases.size > 6 && generator.leases.length > 6) generator.leases.shift();
      const session = generator.lease() as number as SessionId;
      const seq = 1 + generator.below(4);
      const envelope: CommandEnvelope = {
        origin: { node: id('A'), boot: bootNumber(1), n: 1 },
        session,
        seq: session === 0 ? 0 : seq,
        ackedBelow: session === 0 ? 0 : 1 + generator.below(3),
        by: generator.among(null, ...authors),
        wallSeconds: n,
        command: generator.command(state),
      };
      const index = logIndex(state.appliedIndex + 1);
      const done = apply(state, {
        index,
        term: term(1),
        time: clusterTime(0),
        body: { kind: 'command', envelope },
      });
      state = done.state;
      const { reply, events } = done;
      if (reply === null) throw new TypeError('the command produced no reply');
      if (reply.kind === 'granted' || reply.kind === 'enqueued') generator.leases.push(reply.lease);
      const expected = model.apply({ index, term: 1 }, envelope, reply);
      const label = `${seed}.${n} ${JSON.stringify(envelope.command)}`;
      expect(describeReply(expected.reply), label).toBe(describeReply(reply));
      expect(matchesPartially(expected.reply, reply), label).toBe(true);
      expect(matchesPartially(model.tree.lastCommandEvents, events), label).toBe(true);
      expect(model.leases.size, label).toBe(state.leases.size);
      const isOverQuota = reply.kind === 'refused' && reply.code === 'ERR_QUOTA_EXCEEDED';
      const key = `${expected.requestStatus} ${isOverQuota ? 'quota' : reply.kind}`;
      seen.set(key, (seen.get(key) ?? 0) + 1);
      if (n % 100 === 99) states.push(state);
    }
    // The model must also match at old revisions.
    for (const old of states) compare(model.tree, old);
  }
  for (const key of [
    'answered applied',
    'new enqueued',
    'lost refused',
    'number refused',
    'new decided',
    'new keys',
    'new quota',
  ]) {
    expect(seen.get(key), key).toBeGreaterThan(scale(20, 1));
  }
});
