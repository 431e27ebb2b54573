// Runs the steps, watches the status meanwhile, and checks the records and logs after each.
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { errorMessage } from '../../src/base/index.ts';
import { Ledger, summarise } from '../combined/checks.ts';
import type { Host } from '../combined/host.ts';
import { type Entry, followLines, sharedMs } from '../combined/records.ts';
import { pause } from '../support/wait.ts';
import {
  findFailures,
  findFalseAlarms,
  findLongPause,
  findWrongAdvice,
  measurePauseMs,
} from './checks.ts';
import type { Deployment } from './deployment.ts';
import type { StepFigures } from './figures.ts';
import { listAdvice } from './status.ts';
import { type StepName, steps } from './steps.ts';

const statusIntervalMs = 3000;
/** The time in which a step's slow requests end, and its late effects show. */
const settleMs = 3000;

export class Week {
  readonly figures: StepFigures[] = [];
  /** False once a step could not be completed. */
  isUsable = true;
  readonly #deployment: Deployment;
  readonly #ledger = new Ledger();
  readonly #readRecords: () => string[];
  readonly #readLogs = new Map<Host, () => string[]>();
  #lines: string[] = [];
  #visitCount: number;
  #lastOrderMs = sharedMs();

  /** Ignores what has happened during the installation. */
  constructor(deployment: Deployment) {
    this.#deployment = deployment;
    this.#readRecords = followLines(deployment.site.recordsFile);
    this.#ledger.addWrites(this.#readEntries());
    this.#visitCount = deployment.visitors.visits.length;
    this.#collectLines();
    this.#lines = [];
    deployment.advice.length = 0;
    deployment.onUpgrade = () => this.#collectLines();
  }

  /** Returns the step's breaches. */
  async run(name: StepName): Promise<string[]> {
    const deployment = this.#deployment;
    this.#collectLines();
    const delay = monitorEventLoopDelay();
    delay.enable();
    const stopWatching = this.#watchStatus();
    const startMs = sharedMs();
    const breaches: string[] = [];
    try {
      await steps[name](deployment);
    } catch (error) {
      this.isUsable = false;
      breaches.push(`the step failed: ${errorMessage(error)}`);
    }
    const tookMs = sharedMs() - startMs;
    await Promise.all([stopWatching(), pause(settleMs)]);
    const advice = deployment.advice.splice(0);
    const status = await deployment.readStatus();
    deployment.advice.length = 0;
    const remaining = listAdvice(status);
    if (status?.verdict !== 'healthy') remaining.push('the cluster is not healthy');
    delay.disable();
    this.#collectLines();
    const lines = this.#lines.splice(0);
    breaches.push(
      ...this.#checkRequests(name, tookMs),
      ...findFalseAlarms(name, lines).map((line) => `a log says: ${line}`),
      ...findWrongAdvice(name, advice).map((text) => `the status says: ${text}`),
      ...remaining.map((text) => `after the step, the status says: ${text}`),
    );
    const stallMs = Math.round(delay.max / 1e6);
    const note = stallMs > 500 ? ` (the drill itself stalled for ${stallMs} ms)` : '';
    return [...new Set(breaches)].map((text) => `${text}${note}`);
  }

  /** Returns the acknowledged orders and writes that are missing. */
  async findLosses(): Promise<string[]> {
    const deployment = this.#deployment;
    const { holder } = await deployment.findShops();
    await deployment.visitors.stop();
    const query = `sqlite3 disk/shop/shop.db '.timeout 10000' 'SELECT id FROM orders'`;
    const stored = new Set((await holder.run(query, { isLogged: false })).split('\n'));
    const orders = deployment.visitors.orders.filter((order) => !stored.has(order));
    const acknowledged = this.#ledger.addWrites(this.#readEntries());
    const files = new Set((await deployment.operate('doozer find /app/writes')).split('\n'));
    const writes = acknowledged.filter((id) => !files.has(`/app/writes/${id}`));
    return Object.entries({ orders, writes })
      .filter(([, lost]) => lost.length > 0)
      .map(([what, lost]) => `acknowledged ${what} are lost: ${summarise(lost)}`);
  }

  #checkRequests(name: StepName, tookMs: number): string[] {
    const entries = this.#readEntries();
    this.#ledger.addWrites(entries);
    const visits = this.#deployment.visitors.visits.slice(this.#visitCount);
    this.#visitCount += visits.length;
    const requests = [...visits, ...entries.filter((entry) => entry.kind === 'request')];
    const orderTimes = visits
      .filter((visit) => visit.name === 'order' && visit.error === null)
      .map((visit) => visit.startMs + visit.tookMs);
    const shopPauseMs = measurePauseMs([this.#lastOrderMs, ...orderTimes, sharedMs()]);
    this.#lastOrderMs = orderTimes.at(-1) ?? this.#lastOrderMs;
    const storeMethods = entries.flatMap((one) => (one.kind === 'store-request' ? one.method : []));
    this.figures.push({ name, tookMs, requests, storeMethods, shopPauseMs });
    const failures = findFailures(name, requests);
    const count = (text: string): number => failures.filter((other) => other === text).length;
    // A request that never ends leaves no record.
    const stuck = this.#deployment.list('client').flatMap((host) => {
      const own = entries.filter((entry) => entry.host === host.name);
      return ['write', 'key', 'lock']
        .filter((kind) => tookMs > 10_000 && !own.some((entry) => entry.kind === kind))
        .map((kind) => `no ${kind} of ${host.name} has succeeded`);
    });
    return [
      ...failures.map((text) => `${count(text)} failed: ${text}`),
      ...stuck,
      ...findLongPause(shopPauseMs),
      ...this.#ledger.check([], entries).map(({ text }) => text),
    ];
  }

  /** Reads the status whenever the step itself has not, until the returned function is called. */
  #watchStatus(): () => Promise<void> {
    const deployment = this.#deployment;
    const stop = new AbortController();
    const watch = async (): Promise<void> => {
      for (; !stop.signal.aborted; await pause(100))
        if (sharedMs() - deployment.statusReadMs > statusIntervalMs) await deployment.readStatus();
    };
    const watching = watch();
    return () => {
      stop.abort();
      return watching;
    };
  }

  #readEntries(): Entry[] {
    return this.#readRecords().map((line) => JSON.parse(line) as Entry);
  }

  /** Omits the lines of MinIO and of the previous release, which are not under test. */
  #collectLines(): void {
    const { machines, outdated } = this.#deployment;
    for (const host of machines.filter(({ name }) => name !== 'store')) {
      const read = this.#readLogs.getOrInsertComputed(host, () => followLines(host.logFile));
      const lines = read().filter((line) => !line.startsWith('--- '));
      if (!outdated.has(host)) this.#lines.push(...lines.map((line) => `${host.name}: ${line}`));
    }
  }
}
