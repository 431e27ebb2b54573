import { describe, expect, it } from 'vitest';
import { check } from '../../firedrills/support/history/check.ts';
import { type Asked, History, type Shown, type Told } from '../../src/sim/history.ts';
import { Violation } from '../../src/sim/witness.ts';

const hot = '/drill/hot/f0';
const set = (body: string, guard = -1): Asked => ({ kind: 'set', path: hot, body, guard });
const remove: Asked = { kind: 'delete', path: hot, guard: -1 };
const get: Asked = { kind: 'get', path: hot, at: null };
const wrote = (revision: number | null): Told => ({ kind: 'wrote', revision });
const mismatch: Told = { kind: 'refused', code: 'ERR_REV_MISMATCH' };
const unknown: Told = { kind: 'unknown', code: 'ERR_OUTCOME_UNKNOWN' };

/** A small hand-built history, in which `a` and then `b` were written to one file. */
class Made {
  readonly history = new History();
  readonly changes: Shown[] = [];

  constructor() {
    this.ask(set('a', 0), wrote(this.happens('set', 'a')));
    this.ask(set('b', 1), wrote(this.happens('set', 'b')));
  }

  happens(kind: Shown['kind'], body = '', path = hot): number {
    return this.changes.push({ kind, path, body, revision: this.changes.length + 1 });
  }

  ask(asked: Asked, told: Told, workload = 'lib-0'): void {
    this.history.ended(this.history.began(workload, asked), told);
  }

  final(node = 'a', changes: readonly Shown[] = this.changes) {
    const files = new Map<string, Shown>();
    for (const change of this.changes) {
      if (change.kind === 'delete') files.delete(change.path);
      else files.set(change.path, change);
    }
    const inOrder = [...files.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
    return { node, oldest: 1, changes, files: inOrder };
  }

  /** Returns the rule that is broken, or `null`. */
  broken(...finals: ReturnType<Made['final']>[]): string | null {
    const { history, changes } = this;
    if (finals.length === 0) finals.push(this.final());
    try {
      check({ history, finals, baseline: 0, newest: changes.length });
      return null;
    } catch (error) {
      if (error instanceof Violation) return error.checker;
      throw error;
    }
  }
}

describe('the history checker of the drills', () => {
  it('accepts writes with an unknown outcome, and justified rejections', () => {
    const made = new Made();
    made.ask(set('late'), unknown);
    made.ask(set('c', 1), mismatch);
    made.happens('set', 'rev mismatch', '/ctl/err');
    made.happens('set', 'late');
    made.ask(get, { kind: 'value', file: { body: 'late', revision: 4 } });
    expect(made.broken()).toBe(null);
  });

  it('detects lost, duplicated and unrequested writes', () => {
    const lost = new Made();
    lost.ask(set('lost'), wrote(3));
    expect(lost.broken()).toBe('durable');
    const twice = new Made();
    twice.happens('set', 'a');
    expect(twice.broken()).toBe('exactlyOnce');
    const foreign = new Made();
    foreign.happens('set', 'x');
    expect(foreign.broken()).toBe('exactlyOnce');
  });

  it('matches each delete to a revision, although its response names none', () => {
    const made = new Made();
    for (const told of [wrote(null), unknown]) {
      made.happens('delete');
      made.ask(remove, told);
    }
    expect(made.broken()).toBe(null);
    const lost = new Made();
    lost.happens('delete');
    for (const told of [wrote(null), wrote(null)]) lost.ask(remove, told);
    expect(lost.broken()).toBe('durable');
    const extra = new Made();
    extra.happens('delete');
    extra.happens('delete');
    extra.ask(remove, unknown);
    expect(extra.broken()).toBe('exactlyOnce');
  });

  it('requires each rejection to have its own revision, from before the response', () => {
    const late = new Made();
    late.ask(set('c', 2), mismatch);
    late.ask(set('d'), wrote(late.happens('set', 'd')));
    late.happens('set', 'rev mismatch', '/ctl/err');
    expect(late.broken()).toBe('guard');
    const shared = new Made();
    const [one, other] = ['c', 'd'].map((body) => shared.history.began('lib-0', set(body, 1)));
    shared.happens('set', 'rev mismatch', '/ctl/err');
    for (const each of [one, other]) if (each !== undefined) shared.history.ended(each, mismatch);
    expect(shared.broken()).toBe('guard');
  });

  it('detects a read that returns an older value than was already acknowledged', () => {
    const made = new Made();
    made.ask(get, { kind: 'value', file: { body: 'a', revision: 1 } });
    expect(made.broken()).toBe('linearizable');
  });

  it('requires every watch and every node to report the same history', () => {
    const made = new Made();
    const watch = made.history.watching('watch-0', '/drill/**', 1);
    const [first, second] = made.changes as [Shown, Shown];
    made.history.noted(watch, { kind: 'event', event: first, ceiling: 1 });
    expect(made.broken()).toBe('watch');
    made.history.noted(watch, { kind: 'event', event: second, ceiling: 2 });
    expect(made.broken(made.final(), made.final('b'))).toBe(null);
    expect(made.broken(made.final(), made.final('b', [first]))).toBe('revision');
    const forged = made.final('b', [{ ...first, body: 'x' }, second]);
    expect(made.broken(made.final(), forged)).toBe('stateMachine');
    expect(made.broken({ ...made.final(), files: [] })).toBe('model');
  });
});
