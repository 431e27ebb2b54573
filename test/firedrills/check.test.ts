import { describe, expect, it } from 'vitest';
import { check } from '../../firedrills/support/history/check.ts';
import {
  type ClientEvent,
  ClientHistory,
  type ClientRequest,
  type ClientResponse,
} from '../../sim/history.ts';
import { Violation } from '../../sim/witness.ts';

const hot = '/drill/hot/f0';
const set = (body: string, guard = -1): ClientRequest => ({ kind: 'set', path: hot, body, guard });
const remove: ClientRequest = { kind: 'delete', path: hot, guard: -1 };
const get: ClientRequest = { kind: 'get', path: hot, at: null };
const wrote = (revision: number | null): ClientResponse => ({ kind: 'wrote', revision });
const mismatch: ClientResponse = { kind: 'refused', code: 'ERR_REV_MISMATCH' };
const unknown: ClientResponse = { kind: 'unknown', code: 'ERR_OUTCOME_UNKNOWN' };

/** A small hand-built history, in which `a` and then `b` were written to one file. */
class HistoryBuilder {
  readonly history = new ClientHistory();
  readonly changes: ClientEvent[] = [];

  constructor() {
    this.record(set('a', 0), wrote(this.addChange('set', 'a')));
    this.record(set('b', 1), wrote(this.addChange('set', 'b')));
  }

  addChange(kind: ClientEvent['kind'], body = '', path = hot): number {
    return this.changes.push({ kind, path, body, revision: this.changes.length + 1 });
  }

  record(request: ClientRequest, response: ClientResponse, workload = 'lib-0'): void {
    this.history.recordResponse(this.history.recordRequest(workload, request), response);
  }

  final(node = 'a', changes: readonly ClientEvent[] = this.changes) {
    const files = new Map<string, ClientEvent>();
    for (const change of this.changes) {
      if (change.kind === 'delete') files.delete(change.path);
      else files.set(change.path, change);
    }
    const inOrder = [...files.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
    return { node, oldest: 1, changes, files: inOrder };
  }

  /** Returns the rule that is broken, or `null`. */
  violatedRule(...finals: ReturnType<HistoryBuilder['final']>[]): string | null {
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
    const builder = new HistoryBuilder();
    builder.record(set('late'), unknown);
    builder.record(set('c', 1), mismatch);
    builder.addChange('set', 'rev mismatch', '/ctl/err');
    builder.addChange('set', 'late');
    builder.record(get, { kind: 'value', file: { body: 'late', revision: 4 } });
    expect(builder.violatedRule()).toBe(null);
  });

  it('detects lost, duplicated and unrequested writes', () => {
    const lost = new HistoryBuilder();
    lost.record(set('lost'), wrote(3));
    expect(lost.violatedRule()).toBe('durable');
    const twice = new HistoryBuilder();
    twice.addChange('set', 'a');
    expect(twice.violatedRule()).toBe('exactlyOnce');
    const foreign = new HistoryBuilder();
    foreign.addChange('set', 'x');
    expect(foreign.violatedRule()).toBe('exactlyOnce');
  });

  it('matches each delete to a revision, although a delete response contains no revision', () => {
    const builder = new HistoryBuilder();
    for (const response of [wrote(null), unknown]) {
      builder.addChange('delete');
      builder.record(remove, response);
    }
    expect(builder.violatedRule()).toBe(null);
    const lost = new HistoryBuilder();
    lost.addChange('delete');
    for (const response of [wrote(null), wrote(null)]) lost.record(remove, response);
    expect(lost.violatedRule()).toBe('durable');
    const extra = new HistoryBuilder();
    extra.addChange('delete');
    extra.addChange('delete');
    extra.record(remove, unknown);
    expect(extra.violatedRule()).toBe('exactlyOnce');
  });

  it('requires each rejected write to consume its own revision before its response arrives', () => {
    const late = new HistoryBuilder();
    late.record(set('c', 2), mismatch);
    late.record(set('d'), wrote(late.addChange('set', 'd')));
    late.addChange('set', 'rev mismatch', '/ctl/err');
    expect(late.violatedRule()).toBe('guard');
    const shared = new HistoryBuilder();
    const [one, other] = ['c', 'd'].map((body) =>
      shared.history.recordRequest('lib-0', set(body, 1)),
    );
    shared.addChange('set', 'rev mismatch', '/ctl/err');
    for (const each of [one, other])
      if (each !== undefined) shared.history.recordResponse(each, mismatch);
    expect(shared.violatedRule()).toBe('guard');
  });

  it('detects a read that returns an older value than was already acknowledged', () => {
    const builder = new HistoryBuilder();
    builder.record(get, { kind: 'value', file: { body: 'a', revision: 1 } });
    expect(builder.violatedRule()).toBe('linearizable');
  });

  it('requires every watch and every node to report the same history', () => {
    const builder = new HistoryBuilder();
    const watch = builder.history.recordWatch('watch-0', '/drill/**', 1);
    const [first, second] = builder.changes as [ClientEvent, ClientEvent];
    builder.history.recordWatchItem(watch, { kind: 'event', event: first, ceiling: 1 });
    expect(builder.violatedRule()).toBe('watch');
    builder.history.recordWatchItem(watch, { kind: 'event', event: second, ceiling: 2 });
    expect(builder.violatedRule(builder.final(), builder.final('b'))).toBe(null);
    expect(builder.violatedRule(builder.final(), builder.final('b', [first]))).toBe('revision');
    const forged = builder.final('b', [{ ...first, body: 'x' }, second]);
    expect(builder.violatedRule(builder.final(), forged)).toBe('stateMachine');
    expect(builder.violatedRule({ ...builder.final(), files: [] })).toBe('model');
  });
});
