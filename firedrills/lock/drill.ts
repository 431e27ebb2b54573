import { type ChildProcess, fork } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Campaign } from '../support/campaign.ts';
import { countFaults, killLeaders } from '../support/leader-kills.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { pause, until } from '../support/wait.ts';
import { findLockViolations } from './check.ts';
import type { Acquisition, FromClients, ToClients } from './messages.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const processes = 5;
const clientsEach = 10;
/**
 * The lease length. It is shorter than the interval between kills, because each new leader resets
 * every lease to its full length.
 */
const lengthMs = 1000;
/**
 * How long a lock holder is paused. The pause must outlast the lease even across a leader change.
 */
const pauseMsMin = 3000;
const pauseMsMax = 4000;
/** On average, one acquisition in this many is paused. */
const pauseEvery = 20;

const program = fileURLToPath(new URL('clients.ts', import.meta.url));

/** Collects the clients' reports and pauses some lock holders. */
class LockRun {
  readonly campaign: Campaign;
  readonly turns: Acquisition[] = [];
  /** The tokens of the holders that were paused. */
  readonly paused = new Set<number>();
  readonly failures: Record<string, number> = {};
  #pausedProcess: ChildProcess | null = null;

  constructor(campaign: Campaign) {
    this.campaign = campaign;
  }

  onMessage(child: ChildProcess, message: FromClients): void {
    if (message.kind === 'took') void this.#onAcquired(child, message.token);
    else if (message.kind === 'turn') this.turns.push(message.turn);
    else if (message.kind === 'failed') {
      this.failures[message.code] = (this.failures[message.code] ?? 0) + 1;
    }
  }

  async #onAcquired(child: ChildProcess, token: number): Promise<void> {
    const { campaign } = this;
    const shouldPause =
      this.#pausedProcess === null && !campaign.isOver && campaign.random.below(pauseEvery) === 0;
    if (shouldPause) {
      this.#pausedProcess = child;
      this.paused.add(token);
      const ms = campaign.between(pauseMsMin, pauseMsMax);
      campaign.recordFault(
        'pause of the holder',
        `pausing the lock holder with token ${token} for ${ms} ms`,
      );
      child.kill('SIGSTOP');
      await pause(ms);
      child.kill('SIGCONT');
      this.#pausedProcess = null;
    }
    send(child, { kind: 'go', token });
  }
}

const send = (child: ChildProcess, message: ToClients): void => {
  if (child.connected) child.send(message);
};

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const campaign = await Campaign.bootstrap(scratch, reporter, argv, { voters: 3 });
  const lockRun = new LockRun(campaign);
  const args = [String(clientsEach), String(lengthMs), ...campaign.addresses];
  const children = Array.from({ length: processes }, () => {
    const child = fork(program, args);
    scratch.atEnd(async () => {
      child.kill('SIGKILL');
    });
    child.on('message', (message: FromClients) => lockRun.onMessage(child, message));
    return child;
  });
  await until('the first lock acquisitions', 30_000, () =>
    lockRun.turns.length > 3 ? true : null,
  );
  campaign.startClock();
  await killLeaders(campaign);
  for (const child of children) send(child, { kind: 'stop' });
  await until('all clients to stop', 60_000, () =>
    children.every(({ exitCode, signalCode }) => exitCode !== null || signalCode !== null)
      ? true
      : null,
  );
  verify(scratch, reporter, lockRun);
}

function verify(
  scratch: Scratch,
  reporter: Reporter,
  { campaign, failures, paused, turns }: LockRun,
): void {
  const violations = findLockViolations(turns);
  const countWrites = (write: Acquisition['write']): number =>
    turns.filter((turn) => turn.write === write).length;
  const refused = turns.filter(({ token, write }) => write === 'refused' && paused.has(token));
  const startTimes = turns.map(({ fromMs }) => fromMs).sort((a, b) => a - b);
  const gaps = startTimes.map((ms, i) => ms - (startTimes[i - 1] ?? ms));
  reporter.row = {
    drill: 'lock',
    operations: turns.length,
    faults: countFaults(campaign),
    unknown: countWrites('failed'),
    violations: violations.length,
    longestOutageMs: Math.round(Math.max(0, ...gaps)),
  };
  const kills = countFaults(campaign) - paused.size;
  reporter.result(
    `${processes * clientsEach} clients, ${kills} leaders killed, ${paused.size} holders paused: ${turns.length} acquisitions; ` +
      `${countWrites('done')} guarded writes succeeded, ${countWrites('refused')} rejected (${refused.length} from paused holders), ` +
      `${countWrites('failed')} failed or have an unknown outcome; other failures ${JSON.stringify(failures)}`,
  );
  if (violations.length === 0) return;
  const reportFile = join(scratch.folder, 'turns.json');
  writeFileSync(reportFile, JSON.stringify({ turns, paused: [...paused], violations }));
  for (const violation of violations.slice(0, 10)) reporter.log(`VIOLATION: ${violation}`);
  throw new Error(`${violations.length} violations; all acquisitions are in ${reportFile}`);
}
