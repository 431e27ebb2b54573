// The named scenarios, grouped like the pages of etcd's operations guide. Each one runs unchanged on
// both servers, and must leave at least three voters.
import { auth } from './auth.ts';
import { clustering } from './clustering.ts';
import { failures } from './failures.ts';
import { maintenance } from './maintenance.ts';
import { members } from './members.ts';
import type { Scenarios } from './procedures.ts';
import { recovery } from './recovery.ts';
import { tls } from './tls.ts';

export const scenarios: Scenarios = {
  ...clustering,
  ...members,
  ...maintenance,
  ...failures,
  ...recovery,
  ...tls,
  ...auth,
};

/** The scenarios whose steps etcd completes, but after which it has defects. */
export const harmfulToEtcd: ReadonlySet<string> = new Set(['force-left-in-place']);
