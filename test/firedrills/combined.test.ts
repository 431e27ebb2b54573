import { describe, expect, it } from 'vitest';
import { checkBackupAt, Ledger, listHealthyServices } from '../../firedrills/combined/checks.ts';
import {
  dealSchedule,
  faultNames,
  formatSchedule,
  parseSchedule,
  shortenSchedule,
} from '../../firedrills/combined/schedule.ts';

const parseEpisode = (text: string) => parseSchedule(text)[0];

describe('a schedule', () => {
  it.each([1, 2, 3])(
    'of seed %i has every fault soon, two or three at a time, and can be replayed',
    (seed) => {
      const schedule = dealSchedule(seed, 24);
      expect(new Set(schedule.flat().map(({ name }) => name))).toEqual(new Set(faultNames));
      expect(new Set(schedule.map(({ length }) => length))).toEqual(new Set([2, 3]));
      expect(parseSchedule(formatSchedule(schedule))).toEqual(dealSchedule(seed, 24));
    },
  );

  it.each(['', 'flood:server1', 'pause', 'pause:server9', 'pause:server1,'])(
    '"%s" is rejected',
    (text) => {
      expect(() => parseSchedule(text)).toThrow('--schedule');
    },
  );

  it('is shortened to the faults that fail together', async () => {
    const schedule = parseSchedule(
      'pause:web1+disk-full:shop1,dns-slow:gateway,pause:server1+store-away:store',
    );
    const fails = async (candidate) => /disk-full.*store-away/.test(formatSchedule(candidate));
    expect(formatSchedule(await shortenSchedule(schedule, fails))).toBe(
      'disk-full:shop1,store-away:store',
    );
  });
});

describe('the checks', () => {
  const key = { kind: 'key', form: 'short', key: '7', tookMs: 1 };
  const runs = (instance: string) => ({ kind: 'shop-runs', instance });
  const order = { kind: 'response', wanted: 'shop', service: 'shop', order: 'a', server: 'shop1' };
  const opened = (...orders: string[]) => ({ kind: 'shop-opened', orders, integrity: 'ok' });
  const stray = { kind: 'response', wanted: 'web', service: 'payroll', address: '10.0.0.5' };
  const lock = (token: number, fromMs: number) => ({
    kind: 'lock',
    token,
    fromMs,
    untilMs: fromMs + 5,
  });

  it('report an acknowledged job that has not run, unless the cluster went back', () => {
    const added = (id: string, atMs: number) => ({ kind: 'job-added', id, atMs });
    const entries = [{ kind: 'job', id: 'a' }, added('a', 1), added('b', 2), added('c', 20)];
    const check = (ledger, faults: string, given, beforeMs: number) =>
      ledger.checkJobs(parseEpisode(faults), given, beforeMs).map(({ text }) => text);
    const ledger = new Ledger();
    expect(check(ledger, 'pause:server1', entries, 10)).toEqual([
      expect.stringMatching(/1, such as b/),
    ]);
    expect(check(ledger, 'pause:server1', [], 30)).toEqual([expect.stringMatching(/1, such as c/)]);
    expect(check(new Ledger(), 'images-replace:all', entries, 10)).toEqual([]);
  });

  it('report a job that runs twice without a fault', () => {
    const job = { kind: 'job', id: 'a' };
    expect(new Ledger().check([], [job, job])).toMatchObject([{ promise: 2 }]);
    expect(new Ledger().check(parseEpisode('pause:client1'), [job, job])).toEqual([]);
  });

  it.each([
    ['pause:server1', [{ kind: 'session', wrongResult: 'it has returned' }], ['1']],
    ['pause:server1', [{ kind: 'session', wrongResult: null }], []],
    ['images-replace:all', [key, key], ['2']],
    ['images-replace:all+store-away:store', [key, key], ['2 excused']],
    ['store-away:store', [key, key], ['2']],
    ['pause:client1', [lock(1, 0), lock(2, 4)], ['2']],
    ['pause:client1', [lock(1, 0), lock(2, 6)], []],
    ['power-loss:shop1', [runs('a'), runs('b'), runs('a')], ['2']],
    ['pause:shop1', [runs('a'), runs('b'), runs('a')], ['2 excused']],
    ['gone-for-good:shop1', [order, opened('first')], ['1']],
    ['power-loss:shop1', [order, opened('first')], ['1 excused']],
    [
      'pause:shop1',
      [runs('a'), runs('b'), runs('a'), { ...runs('a'), atMs: 20_000 }],
      ['2 excused', '2'],
    ],
    ['power-loss:shop2', [order, opened('first')], ['1']],
    ['at-quota:servers+misspelt-path:shop1', [order, opened('first')], ['1']],
    ['link-drops:gateway:shops', [order, opened('first')], ['1']],
    ['link-drops:shop1:servers', [order, opened('first')], ['1 excused']],
    ['disk-frozen:shop1', [order, opened('first')], ['1']],
    ['clock-ahead:shop1', [order, opened('first')], ['1']],
    ['link-slow:shop1:servers', [order, opened('first')], ['1']],
    ['half-upgraded:shop1+store-away:store', [order, opened('first')], ['1']],
    ['gone-for-good:shop1+store-away:store', [order, opened('first')], ['1 excused']],
    ['restored:servers+disk-frozen:shop1', [order, opened('first')], ['1 excused']],
    ['power-loss:shop1', [opened()], ['1']],
    ['port-taken:webs', [{ ...stray, wasListed: true }], ['3']],
    ['images-replace:all+port-taken:webs', [{ ...stray, wasListed: true }], ['3 excused']],
    [
      'images-replace:all+port-taken:webs',
      [0, 20_000].map((atMs) => ({ ...stray, wasListed: true, atMs })),
      ['3'],
    ],
    ['port-taken:webs', [{ ...stray, wasListed: false }], ['3 excused']],
  ])('judge the records of %s (case %#)', (episode, facts, expected) => {
    const entries = facts.map((fact, atMs) => ({ atMs, host: 'shop1', ...fact }));
    const findings = new Ledger().check(parseEpisode(episode), entries);
    expect(findings.map(({ excuse, promise }) => `${promise}${excuse ? ' excused' : ''}`)).toEqual(
      expected,
    );
  });

  it('remember the orders and the token of earlier episodes', () => {
    const ledger = new Ledger();
    ledger.check([], [{ ...order, atMs: 0 }, lock(100, 0)]);
    const later = [{ ...opened('first'), atMs: 200_000 }, lock(5, 200_000)];
    const findings = ledger.check(parseEpisode('power-loss:shop1'), later);
    expect(findings.map(({ excuse, promise }) => excuse ?? promise)).toEqual([1, 2]);
  });

  it.each([
    ['ab', []],
    ['abcd', []],
    ['b', ['lacks earlier']],
    ['abcde', ['has later']],
  ])('judge a backup that has the writes %s at a time', (stored, expected) => {
    const writes = [...'abcde'].map((id, i) => ({
      kind: 'write',
      host: 'client1',
      id,
      atMs: [0, 9000, 11_000, 20_000, 21_000][i],
    }));
    const findings = checkBackupAt(10_000, writes, new Set('abcde'), new Set(stored));
    expect(findings.map(({ text }) => /lacks earlier|has later/.exec(text)[0])).toEqual(expected);
  });

  it('let a rollback lose only the writes of its episode', () => {
    const check = (expected: string[]) =>
      new Ledger().checkWrites(
        parseEpisode('restored:servers'),
        [{ kind: 'write', id: 'new' }],
        expected,
        new Set(),
      );
    expect(check(['new'])).toEqual([]);
    expect(check(['old', 'new'])).toMatchObject([{ promise: 1 }]);
  });

  it.each([
    ['power-loss:server1+pause:web1', 'cluster web shop'],
    ['power-loss:server1+link-drops:server2:server3', 'web'],
    ['link-drops:webs:servers+store-away:store', 'cluster web'],
    ['pause:gateway', 'cluster'],
    ['power-loss:shop1', 'cluster web shop'],
    ['disk-full:shop1', 'cluster web'],
  ])('expect that during %s these serve: %s', (episode, services) => {
    expect(listHealthyServices(parseEpisode(episode)).join(' ')).toBe(services);
  });
});
