import { expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { describeFailure } from '../../../src/client/jobs/describe-failure.ts';

const withCode = (error, code) => Object.assign(error, { code });
const refused = (host) => withCode(new Error(`connect ECONNREFUSED ${host}:5432`), 'ECONNREFUSED');
const refusedTwice = withCode(
  new AggregateError([refused('::1'), refused('127.0.0.1')]),
  'ECONNREFUSED',
);
const circular = new Error('again');
circular.cause = circular;
const circularObject = {};
circularObject.self = circularObject;

it.each([
  [refusedTwice, 'connect ECONNREFUSED ::1:5432'],
  [
    new TypeError('fetch failed', { cause: refusedTwice }),
    'fetch failed; caused by connect ECONNREFUSED ::1:5432',
  ],
  [new Error('no table: users', { cause: 'users' }), 'no table: users'],
  [withCode(new Error('no such relation'), '42P01'), 'no such relation (42P01)'],
  [{ code: 429, message: 'slow down' }, 'slow down (429)'],
  [
    { status: 503n, headers: { Cookie: 'sid=8f3a' }, password: 'hunter2' },
    'status=503 password="(hidden)"',
  ],
  [new DOMException('timed out', 'TimeoutError'), 'timed out (TimeoutError)'],
  [new AggregateError([null], 'two\nlines\u001b'), 'two lines '],
  [new Response(), 'Response without a message'],
  [new TypeError(''), 'TypeError without a message'],
  [{ password: 'correct horse battery' }, 'password="(hidden)"'],
  [Buffer.from('hunter2'), 'Buffer without a message'],
  ['text', 'text'],
  [undefined, 'undefined'],
  [circular, 'again'],
  [circularObject, 'Object without a message'],
  [
    new Error('Failed to refresh token: connect ECONNREFUSED'),
    'Failed to refresh token: connect ECONNREFUSED',
  ],
  [
    new Error('no login', { cause: new Error('postgres://app:hunter2@db refused') }),
    'no login; caused by postgres://app:(hidden)@db refused',
  ],
])('describes thrown value %#', (error, text) => {
  expect(describeFailure(error)).toBe(text);
});

it('keeps the innermost message and the code within the limit', () => {
  const cause = withCode(new Error(`the cause ${'😀'.repeat(5000)}`), 'E_LONG');
  const text = describeFailure(new Error('x'.repeat(5000), { cause }));
  expect(text).toMatch(/^x+; caused by the cause .* \(E_LONG\)$/);
  expect([text.length <= limits.jobErrorLengthMax, text.isWellFormed()]).toEqual([true, true]);
});
