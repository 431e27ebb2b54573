import type { Command } from 'commander';
import type { Act } from '../subcommand.ts';

export function addStatusCommand(program: Command, act: Act): void {
  program
    .command('status')
    .summary('print the health of the cluster')
    .description(`Queries all members in parallel, with a timeout of two seconds each. The summary shows whether writes are being
committed, how many more voters can fail, and what to do next. A voter that does not respond counts as failed.
Tables of the members and their machines follow.
The last lines show how much of each quota the data uses. During a secret rotation, the summary also lists the
clients that still use the old secret. It also counts the programs that reject their stored configuration, says what
clients without a secret may do, and names replicas that have disappeared without a clean stop. These do not affect the
exit status, unless such a replica is seen running. Nor do warnings, which concern single applications or routes.

Exit status 0: healthy. 1: working, but needs attention, because a member is unresponsive or lagging, a slot is empty,
there are too few voters, a disk is slow, an alarm is raised, a member or replica is not ready, an access or route
file is invalid, or a program of "doozer run --one" waits for a choice. 2: writes fail, because no leader can serve, too
few voters keep up, no node responds, or a quota is reached.

  STATE   "ready", or the reason that the member's /readyz gives
  LAG     the number of committed entries that the member is behind
  HEARD   the time since the leader last heard from the member
  FREE    the free space on its disk
  DATA    the size of its data directory
  SYNC    the recent time to sync its log to disk
  CLOCK   how far its clock is ahead of most members' clocks
  BEHIND  the maximum age of a replica's state; each replica is listed below its source

The last table divides DATA into the LIVE data, its HISTORY, the LOG, DEAD values whose space is not freed yet,
LEFTOVER copies of earlier data, and OTHER files. HELD is in addition to DATA: deleted files that are open for readers.
A terminal shows that table only with --all, with an alarm about disk space, or if there are leftover copies.

With --json: one object with "cluster", "verdict", "why", "writes", "sinceCommitMs", "failureTolerance", "problems", "leader",
"isLeaderHidden", "term", "commitIndex", "revision", "changePending", "emptySlots", "upgradeWaits", "upgradeBlockers", "members", "replicas",
"missingReplicas", "oldSecrets", "optionalSecurity", "openAccess", "memory", "disk", "shortEtcdHistoryMs", "etcdMirror",
"configRejections", "jobs" and "warnings".`)
    .option('--all', 'on a terminal, always show what the data directories contain')
    .action(
      act(async () => (await import('./status.ts')).clusterStatus, {
        isForOperators: true,
      }),
    );
}
