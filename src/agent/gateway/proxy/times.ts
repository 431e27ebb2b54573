import { limits } from '../../../base/index.ts';

/** How long the proxy waits for what, in ms; each is the limit of that name. Others are for tests. */
export type ProxyTimes = { readonly [Name in keyof typeof usual]: number };

const usual = {
  headMs: limits.proxyHeadMs,
  stalledMs: limits.proxyStalledMs,
  connectMs: limits.proxyConnectMs,
  answerMs: limits.proxyAnswerMs,
  idleMs: limits.proxyIdleMs,
  waitMs: limits.proxyWaitMs,
  leftOutMsMin: limits.proxyLeftOutMsMin,
  leftOutMsMax: limits.proxyLeftOutMsMax,
  restMs: limits.proxyRestMs,
  stopMs: limits.proxyStopMs,
};

export const proxyTimes = (given: Partial<ProxyTimes> = {}): ProxyTimes => ({ ...usual, ...given });
