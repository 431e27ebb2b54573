// Plays episodes: the faults begin, last and end while the operator works, and then the promises are checked.
import { join } from 'node:path';
import { errorMessage } from '../../src/base/index.ts';
import type { Scratch } from '../support/processes.ts';
import { hasQueueAndStores } from '../support/released.ts';
import type { Reporter } from '../support/reporter.ts';
import { pause } from '../support/wait.ts';
import {
  checkBackupAt,
  type Finding,
  hasServed,
  Ledger,
  listHealthyServices,
  mayLoseWrites,
  summarise,
} from './checks.ts';
import type { Host } from './host.ts';
import type { Undo } from './lan.ts';
import { groups } from './machines.ts';
import { type ClusterStatus, Operator } from './operator.ts';
import { type Entry, followLines, sharedMs } from './records.ts';
import { ResourceLog } from './resources.ts';
import { type Episode, getKind, hasTrait } from './schedule.ts';
import type { Site } from './site.ts';

/** Longer than the leases, the member timeout and the frozen disk. */
const faultMs = 32_000;
/** The work that an image lacks. */
const imageAgeMs = 6000;
const servingMs = 120_000;
const recoveryMs = 300_000;
const statusIntervalMs = 5000;

const parseWrites = (output: string): Set<string> =>
  new Set(output.match(/(?<=^\/app\/writes\/)\S+/gm));

export class Player {
  readonly operator: Operator;
  readonly resources: ResourceLog;
  /** False once the deployment has failed to recover. */
  isUsable = true;
  readonly #site: Site;
  readonly #reporter: Reporter;
  readonly #ledger = new Ledger();
  readonly #readRecords: () => string[];
  readonly #readLogs = new Map<string, () => string[]>();
  /** Every address that a node's machine has had, with the last such machine. */
  readonly #nodesByAddress = new Map<string, Host>();
  readonly #startMs = sharedMs();
  #entries: Entry[] = [];
  #findings: Finding[] = [];

  constructor(scratch: Scratch, reporter: Reporter, site: Site) {
    this.#site = site;
    this.#reporter = reporter;
    this.#readRecords = followLines(site.recordsFile);
    this.operator = new Operator(site, (text) => reporter.log(text));
    this.resources = new ResourceLog(join(scratch.folder, 'resources.csv'));
  }

  /** An episode without faults checks the fresh deployment. */
  async play(episode: Episode): Promise<Finding[]> {
    this.#findings = [];
    this.#site.wasEmptied = false;
    this.#site.hasLostShop = episode.some(
      ({ name, targets }) =>
        ['gone-for-good', 'image-replaces'].includes(name) &&
        groups.shops.includes(targets[0] ?? ''),
    );
    const undos = await this.#begin(episode);
    if (episode.length > 0) await this.#endure(episode);
    const faultsEndMs = sharedMs();
    for (const undo of undos.reverse()) await undo();
    if (episode.length > 0) this.#reporter.log('  the faults have ended');
    const obstacle = await this.#operateUntil(recoveryMs, this.#watchRecovery());
    this.isUsable = obstacle === null;
    if (obstacle !== null)
      this.#findings.push({
        promise: 6,
        text: `no recovery within ${recoveryMs / 1000} s: ${obstacle}`,
      });
    else {
      const recoveredMs = sharedMs();
      await this.#awaitJobs(episode, recoveredMs);
      await this.#checkData(episode, faultsEndMs);
      this.#findings.push(...this.#ledger.checkJobs(episode, this.#entries, recoveredMs));
    }
    this.#findings.push(...this.#ledger.check(episode, this.#entries), ...this.#findSecrets());
    this.#entries = [];
    await this.resources.sample(
      [...this.#site.hosts.values()],
      (sharedMs() - this.#startMs) / 1000,
    );
    return [...new Map(this.#findings.map((one) => [`${one.text} ${one.excuse}`, one])).values()];
  }

  async #begin(episode: Episode): Promise<Undo[]> {
    const site = this.#site;
    for (const fault of episode) await getKind(fault).prepare?.(site);
    const imaged = new Set(
      episode.flatMap((fault) => (getKind(fault).needsImage ? site.select(...fault.targets) : [])),
    );
    const images = new Map<Host, string>();
    await Promise.all([...imaged].map(async (host) => images.set(host, await host.takeImage())));
    if (images.size > 0) await pause(imageAgeMs);
    const undos: Undo[] = [];
    for (const fault of episode) {
      const { targets } = fault;
      const hosts = site.select(...targets);
      const getImage = (host: Host): string => images.get(host) ?? '';
      await getKind(fault).begin({
        site,
        hosts,
        host: hosts[0] as Host,
        targets,
        getImage,
        atEnd: (undo) => undos.push(undo),
      });
      this.#noteAddresses();
    }
    return undos;
  }

  async #endure(episode: Episode): Promise<void> {
    const endMs = sharedMs() + faultMs;
    await this.#operateUntil(faultMs, async () => 'the faults last');
    const obstacle = await this.#operateUntil(servingMs, async () => {
      const late = this.#listSince(endMs - statusIntervalMs);
      return (
        listHealthyServices(episode)
          .filter((service) => !hasServed(late, service))
          .join(' and ') || null
      );
    });
    if (obstacle !== null)
      this.#findings.push({
        promise: 4,
        text: `although its machines were healthy, ${obstacle} did not serve`,
      });
  }

  /** Lets the operator work until `findObstacle` returns `null`. Returns the last obstacle after the timeout. */
  async #operateUntil(
    timeoutMs: number,
    findObstacle: (status: ClusterStatus | null) => Promise<string | null>,
  ): Promise<string | null> {
    for (const endMs = sharedMs() + timeoutMs; ; await pause(statusIntervalMs)) {
      const status = await this.#readStatus('operator');
      const obstacle = await findObstacle(status);
      if (obstacle === null || sharedMs() > endMs) return obstacle;
      if (status !== null) await this.operator.act(status);
    }
  }

  /** Returns a function that says what does not work yet. */
  #watchRecovery(): (status: ClusterStatus | null) => Promise<string | null> {
    let sinceMs = sharedMs();
    const tasks = ['write', 'number', 'short', 'lock', 'document', 'web', 'shop'];
    const hasQueue = hasQueueAndStores(this.#site.packages.tested);
    if (hasQueue) tasks.push('job-added', 'session');
    return async (status) => {
      if (status === null || status.verdict !== 'healthy' || status.problems.length > 0) {
        sinceMs = sharedMs();
        return status === null
          ? 'no node responds'
          : status.problems.map(({ cause, next }) => `${cause} -> ${next}`).join(' | ') ||
              status.why.join();
      }
      const entries = this.#listSince(sinceMs);
      const lacking = groups.clients.flatMap((client) => {
        const done = entries.flatMap((entry) => {
          if (entry.host !== client || (entry.kind === 'document' && entry.edition < sinceMs))
            return [];
          return entry.kind === 'key'
            ? entry.form
            : entry.kind === 'response'
              ? entry.service
              : entry.kind;
        });
        return tasks.filter((kind) => !done.includes(kind)).map((kind) => `${kind} on ${client}`);
      });
      const webs = groups.webs.filter(
        (web) => !entries.some((entry) => entry.kind === 'response' && entry.server === web),
      );
      const missing = [
        ...lacking,
        ...webs,
        ...(hasQueue && !entries.some(({ kind }) => kind === 'job') ? ['the queue'] : []),
        ...(status.replicas.length === 0 ? ['the replica'] : []),
        ...(status.failureTolerance < 1 ? ['a third voter'] : []),
      ];
      if (missing.length > 0)
        return `the status is healthy, but these do not work: ${missing.join(', ')}`;
      if ((await this.#readStatus('gateway'))?.verdict !== 'healthy')
        return 'the status differs on another machine';
      const checks = [
        ['operator', 'doozer backup status'],
        ...groups.shops.map((shop) => [shop, 'doozer run shop']),
      ];
      for (const [machine = '', command] of checks) {
        const result = await this.#site.host(machine).try(`. ./prod.env; ${command}`);
        if (result.status !== 0)
          return `the status is healthy, but "${command}" on ${machine} says: ${result.stdout}`;
      }
      return null;
    };
  }

  async #readStatus(machine: string): Promise<ClusterStatus | null> {
    this.#noteAddresses();
    const status = await this.operator.readStatus(machine);
    for (const { address, part, reason } of status?.members ?? []) {
      // A node that has moved responds through the DNS name, until the membership has its new address.
      const host = this.#nodesByAddress.get(address);
      if (host === undefined)
        this.#findings.push({
          promise: 5,
          text: `the status shows a ${part === 'leader' ? 'voter' : part} at ${address}, which no node's machine ever had`,
        });
      else if (reason === null && (!host.isOn || host.isPaused))
        this.#findings.push({
          promise: 5,
          text: `the status shows a response from ${address}, which is down`,
        });
    }
    return status;
  }

  #noteAddresses(): void {
    for (const host of this.#site.hosts.values())
      if (/^(server|replica)/.test(host.name))
        this.#nodesByAddress.set(`${host.address}:8046`, host);
  }

  #listSince(ms: number): Entry[] {
    this.#entries.push(...this.#readRecords().map((line) => JSON.parse(line) as Entry));
    return this.#entries.filter(({ atMs }) => atMs >= ms);
  }

  async #awaitJobs(episode: Episode, beforeMs: number): Promise<void> {
    const endMs = sharedMs() + (mayLoseWrites(episode) ? 0 : servingMs);
    const isWaiting = () => this.#ledger.listWaitingJobs(this.#listSince(0), beforeMs).length > 0;
    while (isWaiting() && sharedMs() < endMs) await pause(1000);
  }

  /** Compares the acknowledged writes with the cluster, and the cluster with its backup. */
  async #checkData(episode: Episode, faultsEndMs: number): Promise<void> {
    const site = this.#site;
    const list = async (command: string) =>
      parseWrites(await site.insist(command, { isLogged: false }));
    const recent = this.#listSince(0);
    const expected = this.#ledger.addWrites(recent);
    const present = await list('doozer find /app/writes');
    this.#findings.push(...this.#ledger.checkWrites(episode, recent, expected, present));
    const marker = `marker-${Math.round(sharedMs())}`;
    await site.insist(`doozer put /app/writes/${marker} ''`);
    try {
      const get = `doozer backup get ${site.store} '/app/writes/*' >stored; grep -q ${marker} stored; cat stored`;
      const [stored, later] = [await list(get), await list('doozer find /app/writes')];
      const differing = [
        ...[...present].filter((id) => !stored.has(id)),
        ...[...stored].filter((id) => !later.has(id)),
      ];
      if (differing.length > 0)
        this.#findings.push({
          promise: 1,
          text: `the backup differs from the cluster in these writes: ${summarise(differing)}`,
        });
    } catch (error) {
      this.#findings.push({
        promise: 5,
        text: `the status is healthy, but the backup lacks the latest write: ${errorMessage(error)}`,
      });
      this.isUsable = false;
      return;
    }
    // After these, an earlier time may belong to another history or to a gap.
    const hasNewHistory =
      site.wasEmptied ||
      episode.some((fault) => hasTrait(fault, 'rewinds') || fault.name === 'store-rolled-back');
    const writes = recent.filter(({ isStaging, kind }) => kind === 'write' && !isStaging);
    const duringFaults = writes.find(
      ({ atMs }) => atMs > faultsEndMs - faultMs / 2 && atMs < faultsEndMs,
    );
    for (const write of [writes.at(-1), hasNewHistory ? undefined : duringFaults])
      if (write !== undefined) await this.#readBackupAt(write.atMs, recent, present);
  }

  async #readBackupAt(
    atMs: number,
    entries: readonly Entry[],
    present: ReadonlySet<string>,
  ): Promise<void> {
    const { clockAheadMs } = this.#site.host('operator');
    const time = new Date(Date.now() + clockAheadMs - (sharedMs() - atMs)).toISOString();
    // The command fails for a time before the first write, which is an empty result here.
    const get = `doozer backup get --at ${time} ${this.#site.store} '/app/writes/*' 2>errors ||
      grep -q '^no file matched' errors || { cat errors >&2; false; }`;
    this.#findings.push(
      ...(await this.#site.insist(get, { isLogged: false }).then(
        (output) => checkBackupAt(atMs, entries, present, parseWrites(output)),
        (error: unknown): Finding[] => [
          { promise: 1, text: `the backup cannot be read at a time: ${errorMessage(error)}` },
        ],
      )),
    );
  }

  #findSecrets(): Finding[] {
    for (const logFile of this.#site.logFiles)
      if (!this.#readLogs.has(logFile)) this.#readLogs.set(logFile, followLines(logFile));
    return [...this.#readLogs].flatMap(([file, read]): Finding[] => {
      const output = read().join('\n');
      return [...this.#site.secrets].some((secret) => output.includes(secret))
        ? [{ promise: 3, text: `${file} shows a secret` }]
        : [];
    });
  }
}
