import type { Acquisition } from './messages.ts';

/** Returns the violations of mutual exclusion and of token order in these lock acquisitions. */
export function findLockViolations(acquisitions: readonly Acquisition[]): string[] {
  const violations: string[] = [];
  const sorted = [...acquisitions].sort((a, b) => a.fromMs - b.fromMs);
  for (const [i, next] of sorted.entries()) {
    const last = sorted[i - 1];
    if (last === undefined) continue;
    if (next.token <= last.token) violations.push(`token ${next.token} came after ${last.token}`);
    if (next.fromMs < last.untilMs) {
      const ms = (last.untilMs - next.fromMs).toFixed(1);
      violations.push(
        `the clients with tokens ${last.token} and ${next.token} held the lock at the same time for ${ms} ms`,
      );
    }
  }
  const writes = acquisitions.flatMap(({ token, wroteAt }) =>
    wroteAt === null ? [] : [{ token, wroteAt }],
  );
  writes.sort((a, b) => a.wroteAt - b.wroteAt);
  for (const [i, next] of writes.entries()) {
    const last = writes[i - 1];
    if (last !== undefined && next.token < last.token) {
      violations.push(
        `token ${next.token} wrote at revision ${next.wroteAt}, after the newer token ${last.token} had already written`,
      );
    }
  }
  return violations;
}
