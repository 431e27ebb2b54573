import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '../../src/client/connect/index.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { freeAddresses, type Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';
import type { FromProgram, ProgramStats, ToProgram } from './messages.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const blockMs = 5000;
/** How long the load continues after a program is killed. */
const afterMs = 5000;

const file = fileURLToPath(new URL('program.ts', import.meta.url));

/** One of three instances of an application. */
class Program {
  readonly process: ChildProcess;
  readonly address: string;
  /** Resolves with the exit status, or `null` if the process was killed. */
  readonly ended: Promise<number | null>;
  id = '';

  constructor(scratch: Scratch, address: string, others: readonly string[]) {
    this.address = address;
    const data = join(scratch.folder, address.replace(':', '-'));
    this.process = fork(file, [data, address, ...others]);
    this.ended = new Promise((resolve) => this.process.once('exit', resolve));
    scratch.atEnd(async () => {
      this.process.kill('SIGKILL');
      await this.ended;
    });
  }

  async ready(): Promise<void> {
    const { id } = await this.#receive('ready');
    this.id = id;
  }

  async block(): Promise<void> {
    const over = this.#receive('blocked');
    this.send({ kind: 'block', ms: blockMs });
    await over;
  }

  async stats(): Promise<ProgramStats> {
    const answer = this.#receive('seen');
    this.send({ kind: 'tell' });
    return (await answer).seen;
  }

  send(message: ToProgram): void {
    this.process.send(message);
  }

  #receive<K extends FromProgram['kind']>(kind: K): Promise<Extract<FromProgram, { kind: K }>> {
    return new Promise((resolve, reject) => {
      const onMessage = (message: FromProgram) => {
        if (message.kind !== kind) return;
        this.process.off('message', onMessage);
        this.process.off('exit', fail);
        resolve(message as Extract<FromProgram, { kind: K }>);
      };
      const fail = () => reject(new Error(`the program at ${this.address} exited`));
      this.process.on('message', onMessage);
      this.process.once('exit', fail);
    });
  }
}

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const addresses = await freeAddresses(3);
  const programs = addresses.map(
    (address) =>
      new Program(
        scratch,
        address,
        addresses.filter((other) => other !== address),
      ),
  );
  await Promise.all(programs.map((program) => program.ready()));
  reporter.log('three programs are running, each with an embedded node');
  const observer = await connect({ addresses });
  scratch.atEnd(() => observer.close());
  /** Returns the current leader and term. */
  const getLeader = async () => {
    const { value } = await until('a leader', 10_000, async () => {
      const { leader, term } = await observer.admin.status();
      return leader === null ? null : { leader, term };
    });
    return value;
  };
  await until('three voters', 30_000, async () => {
    const { membership } = await observer.admin.members();
    return membership.voters.length === 3 ? true : null;
  });
  const findProgram = (id: string): Program => {
    const found = programs.find((program) => program.id === id);
    if (found === undefined) throw new Error(`no program has the node ${id}`);
    return found;
  };
  await Promise.all(programs.map((program) => program.stats()));

  const before = await getLeader();
  const blocked = findProgram(before.leader);
  reporter.log(`the leader's program, ${blocked.address}, blocks its event loop for ${blockMs} ms`);
  await blocked.block();
  const after = await getLeader();
  const seen = await Promise.all(programs.map((program) => program.stats()));
  const unblocked = seen.filter((_, i) => programs[i] !== blocked);
  reporter.result(
    `a program blocked for ${blockMs} ms: term ${before.term} before and ${after.term} after; the other two had ${formatStats(unblocked)}`,
  );
  expect(after.term === before.term, "no election occurs while the leader's program is blocked");
  expect(!seen.some(({ isLeaseLost }) => isLeaseLost), 'no lease is lost');
  expect(
    seen.every(({ failed }) => failed.length === 0),
    'no request fails',
  );

  const killed = findProgram(after.leader);
  const rest = programs.filter((program) => program !== killed);
  reporter.log(`kill -9 of the leader's program, ${killed.address}`);
  killed.process.kill('SIGKILL');
  await pause(afterMs);
  const left = await Promise.all(rest.map((program) => program.stats()));
  reporter.result(`kill -9 of one of three programs: the other two had ${formatStats(left)}`);
  expect(
    left.every(({ failed }) => failed.length === 0),
    'no request fails in the other two',
  );
  expect(!left.some(({ isLeaseLost }) => isLeaseLost), 'no lease is lost');
  for (const program of rest) program.send({ kind: 'stop' });
  expect(
    (await Promise.all(rest.map(({ ended }) => ended))).every((status) => status === 0),
    'both programs exit cleanly',
  );
}

function formatStats(all: readonly ProgramStats[]): string {
  const done = all.reduce((sum, each) => sum + each.done, 0);
  const failed = all.flatMap((each) => each.failed);
  const longestMs = Math.round(Math.max(...all.map((each) => each.longestMs)));
  return `${done} requests, ${failed.length} failed${failed.length > 0 ? ` (${failed.join()})` : ''}, the longest took ${longestMs} ms`;
}
