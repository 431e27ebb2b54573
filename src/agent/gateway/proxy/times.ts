import { limits } from '../../../base/index.ts';

/** The proxy's timeouts in ms. Each defaults to the limit of the same name; tests override them. */
export type ProxyTimeouts = { readonly [Name in keyof typeof defaults]: number };

const defaults = {
  headMs: limits.proxyHeadMs,
  stalledMs: limits.proxyStalledMs,
  connectMs: limits.proxyConnectMs,
  overdueMs: limits.proxyOverdueMs,
  answerMs: limits.proxyResponseTimeoutMs,
  idleMs: limits.proxyIdleMs,
  recentMs: limits.proxyRecentMs,
  halfCloseMs: limits.proxyHalfCloseMs,
  halfClosedIdleMs: limits.proxyHalfClosedIdleMs,
  waitMs: limits.proxyWaitMs,
  leftOutMsMin: limits.proxyEjectionMsMin,
  leftOutMsMax: limits.proxyEjectionMsMax,
  restMs: limits.proxyBodyDrainMs,
  stopMs: limits.proxyStopMs,
};

export const proxyTimeouts = (overrides: Partial<ProxyTimeouts> = {}): ProxyTimeouts => ({
  ...defaults,
  ...overrides,
});
