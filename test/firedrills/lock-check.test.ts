import { describe, expect, it } from 'vitest';
import { findLockViolations } from '../../firedrills/lock/check.ts';
import type { Acquisition } from '../../firedrills/lock/messages.ts';

const turn = (
  token: number,
  fromMs: number,
  untilMs: number,
  wroteAt: number | null,
): Acquisition => ({
  token,
  fromMs,
  untilMs,
  wroteAt,
  write: wroteAt === null ? 'refused' : 'done',
});

describe('the checker of the lock drill', () => {
  it('accepts consecutive acquisitions, in any reported order', () => {
    expect(
      findLockViolations([turn(9, 20, 30, 12), turn(5, 0, 10, 7), turn(7, 10, 10, null)]),
    ).toEqual([]);
  });

  it('detects a token that does not increase', () => {
    expect(findLockViolations([turn(5, 0, 1, null), turn(5, 2, 3, null)])).toEqual([
      'token 5 came after 5',
    ]);
  });

  it('detects two concurrent holders', () => {
    expect(findLockViolations([turn(5, 0, 10, null), turn(6, 8, 12, null)])).toEqual([
      'the clients with tokens 5 and 6 held the lock at the same time for 2.0 ms',
    ]);
  });

  it('detects an accepted write of a former holder', () => {
    expect(findLockViolations([turn(5, 0, 1, 9), turn(6, 5, 6, 8)])).toEqual([
      'token 5 wrote at revision 9, after the newer token 6 had already written',
    ]);
  });
});
