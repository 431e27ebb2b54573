import { expect, test } from 'vitest';
import { AssertionError, InternalErrors, limits } from '../../src/base/index.ts';
import { lineLogger } from '../support/line-logger.ts';

function setUp() {
  const lines: string[] = [];
  const time = { ms: 0 };
  const errors = new InternalErrors({ clock: { now: () => time.ms }, logger: lineLogger(lines) });
  return { errors, lines, time };
}

test('counts every exception, and logs one per source and interval', () => {
  const { errors, lines, time } = setUp();
  for (let i = 0; i < 100; i++) errors.report('http', new TypeError('boom'), 'PUT');
  errors.report('file', Object.create(null), '/service/web/a');
  expect(errors.counts).toEqual([
    ['http', 100],
    ['file', 1],
  ]);
  expect(lines).toHaveLength(2);
  expect(lines[0]).toContain('TypeError: boom\\n    at ');
  time.ms = limits.internalErrorLogMs;
  errors.report('http', new TypeError('boom'), 'PUT');
  expect(lines[2]).toContain('"suppressed":99');
});

test.each(['R1', 'D2', 'T3', 'S2', 'C1', 'K5'])('rethrows a broken invariant %s', (id) => {
  const broken = new AssertionError(`${id}: it holds`);
  expect(() => setUp().errors.report('native', broken, 'get')).toThrow(broken);
});

test('does not rethrow an assertion that concerns only one request', () => {
  const { errors } = setUp();
  errors.report('native', new AssertionError('W2: progress never falls'), 'watch');
  expect(errors.counts).toEqual([['native', 1]]);
});
