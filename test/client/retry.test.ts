import { describe, expect, it } from 'vitest';
import { ClusterError, type Effect, type ErrorCode, leaseId } from '../../src/base/index.ts';
import { decideRetry, type RetryDecision } from '../../src/client/transport/retry.ts';
import { Session } from '../../src/client/transport/session.ts';

type Row = readonly [
  code: ErrorCode,
  effect: Effect,
  decided: boolean,
  mayHaveRun: boolean,
  decision: RetryDecision,
];

const createError = (code: ErrorCode, effect: Effect) => new ClusterError(code, 'no', { effect });

describe('the retry decision for a rejected attempt', () => {
  it.each<Row>([
    ['ERR_NO_LEADER', 'none', false, false, 'repeat'],
    ['ERR_NO_LEADER', 'none', false, true, 'repeat'],
    ['ERR_NOT_LEADER', 'none', false, false, 'repeat'],
    ['ERR_OUTCOME_UNKNOWN', 'unknown', false, false, 'repeat'],
    ['ERR_DISK_FAILED', 'unknown', false, false, 'repeat'],
    // The session cached the rejection, so the same number would get the same response.
    ['ERR_OVERLOADED', 'none', true, false, 'renumber'],
    ['ERR_OVERLOADED', 'none', true, true, 'renumber'],
    ['ERR_OVERLOADED', 'none', false, true, 'repeat'],
    ['ERR_REV_MISMATCH', 'none', true, true, 'fail'],
    ['ERR_BAD_PATH', 'none', false, false, 'fail'],
    // One node's rejection is not final if an earlier attempt may have been applied.
    ['ERR_DISK_FULL', 'none', false, false, 'fail'],
    ['ERR_DISK_FULL', 'none', false, true, 'repeat'],
    ['ERR_SESSION_LOST', 'unknown', true, false, 'newSession'],
    ['ERR_SESSION_LOST', 'unknown', true, true, 'fail'],
    ['ERR_REQUEST_NUMBER', 'unknown', true, false, 'fail'],
  ])(
    'with a request number: %s, effect %s, rejection committed %s, earlier attempt may have run %s: %s',
    (...row) => {
      const [code, effect, isCommitted, mayHaveRun, decision] = row;
      const refusal = { error: createError(code, effect), isCommitted, mayHaveRun };
      expect(decideRetry(refusal, true)).toBe(decision);
    },
  );

  it.each<readonly [ErrorCode, Effect, RetryDecision]>([
    ['ERR_NO_LEADER', 'none', 'repeat'],
    ['ERR_OUTCOME_UNKNOWN', 'unknown', 'fail'],
    ['ERR_MEMBERSHIP_REFUSED', 'none', 'fail'],
    ['ERR_REV_MISMATCH', 'none', 'fail'],
  ])('without a request number: %s, effect %s: %s', (code, effect, decision) => {
    const refusal = { error: createError(code, effect), isCommitted: false, mayHaveRun: false };
    expect(decideRetry(refusal, false)).toBe(decision);
  });
});

describe('invariant S3: the request numbers of a session', () => {
  it('increase, stay within the window, and are acknowledged up to the oldest unfinished request', () => {
    const session = new Session(leaseId(7), 3);
    expect([session.issueNumber(), session.issueNumber(), session.issueNumber()]).toEqual([
      1, 2, 3,
    ]);
    expect(session.hasCapacity).toBe(false);
    session.closeNumber(2);
    session.closeNumber(3);
    expect(session.hasCapacity).toBe(false);
    expect(session.toSessionFields(1)).toEqual({ session: 7, seq: 1, ackedBelow: 1 });
    session.closeNumber(1);
    expect(session.issueNumber()).toBe(4);
    expect(session.toSessionFields(4)).toMatchObject({ ackedBelow: 4 });
  });

  it('are not issued until an abandoned number that may still run is acknowledged', () => {
    const session = new Session(leaseId(7), 9);
    session.issueNumber();
    session.issueNumber();
    session.closeNumber(2, true);
    expect(session.hasCapacity).toBe(false);
    session.closeNumber(1);
    expect(session.issueNumber()).toBe(3);
    expect(session.toSessionFields(3)).toMatchObject({ ackedBelow: 3 });
  });

  it('are not issued beyond the window, and cannot be sent after their request has finished', () => {
    const session = new Session(leaseId(7), 1);
    session.issueNumber();
    expect(() => session.issueNumber()).toThrow('of a session must fit in its window');
    session.closeNumber(1);
    expect(() => session.toSessionFields(1)).toThrow(
      'a request must not be sent after its number was closed',
    );
  });
});
