import { type ChildProcess, fork } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Campaign } from '../support/campaign.ts';
import { faultsOf, killLeaders } from '../support/leader-kills.ts';
import type { Scratch } from '../support/processes.ts';
import type { Story } from '../support/story.ts';
import { pause, until } from '../support/wait.ts';
import { violationsOf } from './check.ts';
import type { FromClients, ToClients, Turn } from './messages.ts';

const processes = 5;
const clientsEach = 10;
/**
 * Shorter than the interval between kills, because each new leader resets every lease to its full
 * length.
 */
const lengthMs = 1000;
/** How long a holder is paused. It must outlast the lease even across a leader change. */
const pauseMsMin = 3000;
const pauseMsMax = 4000;
/** On average, one acquisition in this many is paused. */
const pauseEvery = 20;

const program = fileURLToPath(new URL('clients.js', import.meta.url));

/** Collects the clients' reports and pauses some lock holders. */
class Course {
  readonly campaign: Campaign;
  readonly turns: Turn[] = [];
  /** The tokens of the holders that were paused. */
  readonly paused = new Set<number>();
  readonly failures: Record<string, number> = {};
  #standing: ChildProcess | null = null;

  constructor(campaign: Campaign) {
    this.campaign = campaign;
  }

  hear(child: ChildProcess, message: FromClients): void {
    if (message.kind === 'took') void this.#took(child, message.token);
    else if (message.kind === 'turn') this.turns.push(message.turn);
    else if (message.kind === 'failed') {
      this.failures[message.code] = (this.failures[message.code] ?? 0) + 1;
    }
  }

  async #took(child: ChildProcess, token: number): Promise<void> {
    const { campaign } = this;
    const stands =
      this.#standing === null && !campaign.isOver && campaign.random.below(pauseEvery) === 0;
    if (stands) {
      this.#standing = child;
      this.paused.add(token);
      const ms = campaign.between(pauseMsMin, pauseMsMax);
      campaign.fault('pause of the holder', `pausing the holder with token ${token} for ${ms} ms`);
      child.kill('SIGSTOP');
      await pause(ms);
      child.kill('SIGCONT');
      this.#standing = null;
    }
    say(child, { kind: 'go', token });
  }
}

const say = (child: ChildProcess, message: ToClients): void => {
  if (child.connected) child.send(message);
};

export async function drill(
  scratch: Scratch,
  story: Story,
  words: readonly string[],
): Promise<void> {
  const campaign = await Campaign.found(scratch, story, words, { voters: 3 });
  const course = new Course(campaign);
  const args = [String(clientsEach), String(lengthMs), ...campaign.addresses];
  const children = Array.from({ length: processes }, () => {
    const child = fork(program, args);
    scratch.atEnd(async () => {
      child.kill('SIGKILL');
    });
    child.on('message', (message: FromClients) => course.hear(child, message));
    return child;
  });
  await until('the first lock acquisitions', 30_000, () => (course.turns.length > 3 ? true : null));
  campaign.startClock();
  await killLeaders(campaign);
  for (const child of children) say(child, { kind: 'stop' });
  await until('all clients to stop', 60_000, () =>
    children.every(({ exitCode, signalCode }) => exitCode !== null || signalCode !== null)
      ? true
      : null,
  );
  judge(scratch, story, course);
}

function judge(
  scratch: Scratch,
  story: Story,
  { campaign, failures, paused, turns }: Course,
): void {
  const violations = violationsOf(turns);
  const of = (write: Turn['write']): number => turns.filter((turn) => turn.write === write).length;
  const refused = turns.filter(({ token, write }) => write === 'refused' && paused.has(token));
  const inTime = turns.map(({ fromMs }) => fromMs).sort((a, b) => a - b);
  const silences = inTime.map((ms, i) => ms - (inTime[i - 1] ?? ms));
  story.row = {
    drill: 'lock',
    operations: turns.length,
    faults: faultsOf(campaign),
    unknown: of('failed'),
    violations: violations.length,
    longestSilenceMs: Math.round(Math.max(0, ...silences)),
  };
  const kills = faultsOf(campaign) - paused.size;
  story.figure(
    `${processes * clientsEach} clients, ${kills} leaders killed, ${paused.size} holders paused: ${turns.length} acquisitions; ` +
      `${of('done')} guarded writes succeeded, ${of('refused')} rejected (${refused.length} from paused holders), ` +
      `${of('failed')} failed or have an unknown outcome; other failures ${JSON.stringify(failures)}`,
  );
  if (violations.length === 0) return;
  const kept = join(scratch.folder, 'turns.json');
  writeFileSync(kept, JSON.stringify({ turns, paused: [...paused], violations }));
  for (const violation of violations.slice(0, 10)) story.tell(`VIOLATION: ${violation}`);
  throw new Error(`${violations.length} violations; all acquisitions are in ${kept}`);
}
