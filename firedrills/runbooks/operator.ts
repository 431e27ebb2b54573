// Performs the single steps of a sequence. Any step may fail, and the operator then continues.

import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../src/base/index.ts';
import { type Cluster, findListed, type Snapshot } from '../support/etcd/cluster.ts';
import { parseInitialFlags } from '../support/etcd/launch.ts';
import type { Member } from '../support/etcd/member.ts';
import { nowMs, pause } from '../support/wait.ts';
import { settle, waitUntilLoaded } from './examine.ts';
import type { Outcome } from './known-differences.ts';
import type { Action, Step } from './sequence.ts';

/** The time that the operator watches a member start, or waits for an election. */
const watchMs = 3000;
/** etcd rejects changes of members until all have been connected for 5 s. */
const retryMs = 7000;
const transientError = /unhealthy cluster|in sync with leader|leader changed|no leader/;
const refusalToForce = 'Cannot start a new epoch while other members are running';
/** etcd commits its database every 100 ms, and a person is never faster than that. */
const typingMs = 200;

export class Operator {
  /** The acknowledged keys that a member lacked when it accepted a later write. */
  readonly lostKeys = new Set<string>();
  readonly #cluster: Cluster;
  /** Multiplies every wait. */
  readonly #patience: number;
  readonly #newUrls = new Map<Member, string>();
  /** Members that have a new id, under which they have not yet been seen to vote. */
  readonly #added = new Set<Member>();
  /** Members that were given `--force-new-cluster` since their last start. */
  readonly #forced = new Set<Member>();
  readonly #paused = new Set<Member>();
  readonly #postponedRemovals = new Set<Member>();
  #snapshot: Snapshot | null = null;

  readonly #actions: Record<Action, (member: Member) => void | Promise<void> | Promise<Outcome>> = {
    start: (member) => this.#start(member),
    stop: (member) => member.stop(),
    kill: (member) => member.stop('SIGKILL'),
    pause: async (member) => {
      member.program?.signal('SIGSTOP');
      this.#paused.add(member);
      await pause(watchMs);
    },
    resume: (member) => this.#resume(member),
    wipe: (member) => this.#wipe(member),
    put: (member) => this.#put(member),
    add: (member) => this.#add(member),
    'add-learner': (member) => this.#add(member, '--learner'),
    promote: (member) => this.#change(member, 'promote'),
    remove: (member) =>
      this.#change(member, 'remove').catch((error: unknown) => {
        if (this.#paused.size > 0) this.#postponedRemovals.add(member);
        throw error;
      }),
    update: async (member) =>
      this.#change(member, 'update', `--peer-urls=${await this.#getNewUrl(member)}`),
    'edit-url': async (member) => {
      member.peerUrl = await this.#getNewUrl(member);
      member.initialFlags['initial-advertise-peer-urls'] = member.peerUrl;
    },
    'drop-initial': (member) => {
      member.initialFlags = {};
    },
    force: (member) => {
      this.#forced.add(member);
      member.flags['force-new-cluster'] = 'true';
    },
    unforce: (member) => {
      this.#forced.delete(member);
      delete member.flags['force-new-cluster'];
    },
    lead: async (member) => {
      const healthy = await this.#findHealthy();
      await this.#cluster.etcdctlOnce(
        ['move-leader', await this.#findId(member, healthy)],
        healthy,
      );
    },
    defrag: async (member) => void (await this.#cluster.etcdctlOnce(['defrag'], [member])),
    save: async (member) => {
      this.#snapshot = await this.#cluster.saveSnapshot(member).catch(async () => {
        const [other = member] = await this.#findEndpoint(member);
        return this.#cluster.saveSnapshot(other);
      });
    },
    restore: async (member) => {
      if (this.#snapshot === null) throw new Error('no snapshot was saved');
      const flags = { 'initial-cluster-token': `restored-${this.#snapshot.writeCount}` };
      await this.#cluster.restore(member, this.#snapshot, this.#cluster.founders, flags);
    },
  };

  constructor(cluster: Cluster, patience: number) {
    this.#cluster = cluster;
    this.#patience = patience;
  }

  async perform({ action, machine }: Step): Promise<Outcome> {
    await pause(typingMs);
    try {
      return (await this.#actions[action](this.#cluster.machines[machine])) ?? { summary: 'ok' };
    } catch (error) {
      return {
        summary: `failed: ${errorMessage(error).replaceAll(`${this.#cluster.directory}/`, '').split('\n')[0]}`,
      };
    }
  }

  async #start(member: Member): Promise<Outcome> {
    if (member.program !== null) return { summary: 'already runs' };
    if ('force-new-cluster' in member.flags && member.received.size > 0)
      this.#cluster.requireOnly(member.received);
    const marker = join(member.directory, 'member', 'forced');
    const isForcedAgain = this.#forced.delete(member) && existsSync(marker);
    const program = member.start();
    const logStart = program.output.length;
    await waitUntilLoaded(this.#cluster, member);
    await settle([member], watchMs * this.#patience);
    if (await member.passesProbe()) return { summary: 'healthy' };
    if (isForcedAgain) {
      // doozer cannot tell this from a flag that was left in place, and its log says what to do.
      await member.stop();
      rmSync(marker, { force: true });
      const outcome = await this.#start(member);
      return { ...outcome, summary: `${outcome.summary}, after deleting member/forced` };
    }
    if (member.program !== null) return { summary: 'not healthy yet' };
    const summary = `exits with ${await program.ended}`;
    return program.output.includes(refusalToForce, logStart)
      ? { summary, refusedBeside: this.#cluster.running.map(({ name }) => name) }
      : { summary };
  }

  async #wipe(member: Member): Promise<Outcome> {
    const wasRunning = member.program !== null;
    if (this.#added.has(member) && (await member.passesProbe())) {
      const row = findListed(await this.#cluster.listMembers([member]).catch(() => []), member);
      if (row?.isVoter) member.voterId = row.id;
    }
    // A running server may create a file meanwhile, and the operator then repeats the command.
    await this.#cluster.waitFor(`the deletion of ${member.directory}`, () => {
      member.deleteData();
      return true;
    });
    return { summary: 'ok', wasRunning };
  }

  /**
   * Repeats the removals that failed during the pause. etcd counts a paused member as active, and
   * so accepts a removal that costs the quorum, whereas doozer refuses it.
   */
  async #resume(member: Member): Promise<void> {
    member.program?.signal('SIGCONT');
    this.#paused.delete(member);
    for (const subject of this.#postponedRemovals) {
      this.#postponedRemovals.delete(subject);
      await this.#change(subject, 'remove');
    }
  }

  async #put(preferred: Member): Promise<Outcome> {
    const key = this.#cluster.createKey();
    const healthy = await this.#findHealthy();
    const at = healthy.includes(preferred) ? [preferred] : healthy.slice(0, 1);
    await this.#run(['put', key, key], at);
    this.#cluster.requiredKeys.add(key);
    await Promise.allSettled(
      healthy.map(async (member) => {
        member.received = new Set((await this.#cluster.read(member)).keys());
        for (const required of at.includes(member) ? this.#cluster.requiredKeys : [])
          if (!member.received.has(required)) this.lostKeys.add(required);
        if (this.#added.delete(member)) member.voterId = await this.#findId(member, [member]);
      }),
    );
    return { summary: `wrote ${key}` };
  }

  async #add(member: Member, ...options: readonly string[]): Promise<Outcome> {
    const args = ['member', 'add', member.name, `--peer-urls=${member.peerUrl}`, ...options];
    const at = await this.#findEndpoint(member);
    const listed = await this.#cluster.listMembers(at).catch(() => null);
    member.initialFlags = parseInitialFlags(await this.#run(args, at));
    this.#added.add(member);
    return {
      summary: 'ok',
      voters: listed?.filter(({ isVoter }) => isVoter).map(({ name }) => name),
    };
  }

  async #change(member: Member, command: string, ...options: readonly string[]): Promise<void> {
    const at = await this.#findEndpoint(member);
    await this.#run(['member', command, await this.#findId(member, at), ...options], at);
  }

  async #findId(member: Member, at: readonly Member[]): Promise<string> {
    const row = findListed(await this.#cluster.listMembers(at), member);
    if (row === undefined) throw new Error('it is not listed');
    return row.id;
  }

  async #getNewUrl(member: Member): Promise<string> {
    const url = this.#newUrls.get(member) ?? (await this.#cluster.allocateUrl());
    this.#newUrls.set(member, url);
    return url;
  }

  /** Chooses one endpoint, because `etcdctl` would choose a side of a split cluster at random. */
  async #findEndpoint(subject: Member): Promise<Member[]> {
    return [(await this.#findHealthy()).find((member) => member !== subject) ?? subject];
  }

  /** Returns the healthy members other than learners. @throws if there is none. */
  async #findHealthy(): Promise<Member[]> {
    const endMs = nowMs() + watchMs * this.#patience;
    for (;;) {
      const isLast = nowMs() > endMs;
      const { running } = this.#cluster;
      const results = await Promise.allSettled(
        running.map(
          async (member) =>
            (await member.passesProbe()) &&
            this.#cluster.read(member, `--command-timeout=${2 * this.#patience}s`),
        ),
      );
      const healthy = running.filter(
        (_, i) => results[i]?.status === 'fulfilled' && results[i].value,
      );
      if (healthy.length > 0) return healthy;
      if (isLast || running.length === 0) throw new Error('no member is healthy');
      await pause(400);
    }
  }

  async #run(args: readonly string[], at: readonly Member[]): Promise<string> {
    const endMs = nowMs() + retryMs * this.#patience;
    for (;;) {
      try {
        return await this.#cluster.etcdctlOnce(args, at);
      } catch (error) {
        if (nowMs() > endMs || !transientError.test(errorMessage(error))) throw error;
        await pause(1000);
      }
    }
  }
}
