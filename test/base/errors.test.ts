import { describe, expect, test } from 'vitest';
import {
  AssertionError,
  assert,
  ClusterError,
  type ErrorCode,
  errorCodes,
  isErrorCode,
  must,
  unreachable,
} from '../../src/base/index.ts';

const codes = Object.keys(errorCodes) as ErrorCode[];

describe('the table of errors', () => {
  test('has only upper-case codes that start with ERR_', () => {
    for (const code of codes) expect(code).toMatch(/^ERR(_[A-Z]+)+$/);
  });

  test('never allows a plain retry when the outcome is unknown', () => {
    for (const code of codes) {
      const { effect, retry } = errorCodes[code];
      if (effect === 'unknown') expect(retry, code).toMatch(/^(session|never)$/);
    }
  });

  test('requires a session for a retry only when the outcome is unknown', () => {
    for (const code of codes) {
      const { effect, retry } = errorCodes[code];
      if (retry === 'session') expect(effect, code).toBe('unknown');
    }
  });

  test('marks exactly these codes as having an unknown outcome', () => {
    expect(codes.filter((code) => errorCodes[code].effect === 'unknown')).toEqual([
      'ERR_OUTCOME_UNKNOWN',
      'ERR_SESSION_LOST',
      'ERR_REQUEST_NUMBER',
      'ERR_CANCELLED',
      'ERR_DISK_FAILED',
    ]);
  });
});

describe('isErrorCode()', () => {
  test('accepts every code and rejects similar strings', () => {
    for (const code of codes) expect(isErrorCode(code)).toBe(true);
    for (const text of ['ERR_NOTHING', 'err_range', '', 'toString', '__proto__', 'constructor']) {
      expect(isErrorCode(text)).toBe(false);
    }
  });
});

describe('a ClusterError', () => {
  test('takes its effect and retry from its code', () => {
    const error = new ClusterError('ERR_OUTCOME_UNKNOWN', 'not decided in time');
    expect(error).toBeInstanceOf(Error);
    expect(error.name).toBe('ClusterError');
    expect(error.message).toBe('not decided in time');
    expect([error.code, error.effect, error.retry]).toEqual([
      'ERR_OUTCOME_UNKNOWN',
      'unknown',
      'session',
    ]);
  });

  test('preserves its cause', () => {
    const cause = new Error('EIO');
    expect(new ClusterError('ERR_DISK_FAILED', 'Cannot sync', { cause }).cause).toBe(cause);
    expect('cause' in new ClusterError('ERR_RANGE', 'No such offset')).toBe(false);
  });

  test('is distinct from AssertionError', () => {
    expect(new ClusterError('ERR_RANGE', '')).not.toBeInstanceOf(AssertionError);
    expect(new AssertionError('x')).not.toBeInstanceOf(ClusterError);
  });
});

describe('assertions', () => {
  test('assert() throws its message only when the condition is false', () => {
    expect(() => assert(true, 'two is even')).not.toThrow();
    expect(() => assert(false, 'three is even')).toThrow(AssertionError);
    expect(() => assert(false, 'three is even')).toThrow('three is even');
  });

  test('must() returns falsy values and throws only for null and undefined', () => {
    for (const value of [0, '', false, Number.NaN]) expect(must(value, 'it is there')).toBe(value);
    for (const value of [null, undefined]) {
      expect(() => must(value, 'it is there')).toThrow(new AssertionError('it is there'));
    }
  });

  test('unreachable() reports the unexpected value', () => {
    expect(() => unreachable('purple' as never)).toThrow(new AssertionError('unreachable: purple'));
  });
});
