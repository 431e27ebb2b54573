// The operator reads `doozer status`, and does what it advises and nothing else. The operator knows
// only which machines are lost for good, which cluster is the real one, and its correct options.

import { errorMessage } from '../../src/base/index.ts';
import type { Host } from './host.ts';
import { sharedMs } from './records.ts';
import { dataDirectory, type Site } from './site.ts';

/** A person reads a problem twice before acting, and gives a remedy time to work. */
const reactionMs = 10_000;
const patienceMs = 60_000;

type StatusProblem = {
  readonly name: string;
  readonly cause: string;
  readonly next: string;
  readonly at: string | null;
};

/** The fields of `doozer status --json` that the drill reads. */
export type ClusterStatus = {
  readonly verdict: string;
  readonly why: readonly string[];
  readonly writes: boolean;
  readonly failureTolerance: number;
  readonly problems: readonly StatusProblem[];
  readonly members: readonly {
    readonly address: string;
    readonly part: string;
    readonly reason: string | null;
  }[];
  readonly replicas: readonly unknown[];
};

type Remedy = readonly [
  advice: RegExp,
  follow: (site: Site, match: string[], problem: StatusProblem) => Promise<boolean>,
];

const listAddresses = (text: string): string[] => text.match(/[\d.]+:8046/g) ?? [];
const isUp = (host: Host | undefined): host is Host => host?.isOn === true && !host.isPaused;
const isNode = (host: Host | undefined): host is Host => /^(server|replica)/.test(host?.name ?? '');
const isGone = (site: Site, address: string): boolean => {
  const host = site.findByAddress(address);
  return !isNode(host) || host.isLost;
};

async function restart(site: Site, addresses: string): Promise<boolean> {
  const hosts = listAddresses(addresses)
    .map((address) => site.findByAddress(address))
    .filter(isNode)
    .filter(isUp);
  await Promise.all(hosts.map((host) => host.restart()));
  return hosts.length > 0;
}

const run = (site: Site, command = ''): Promise<boolean> => site.operate(command).then(() => true);

const fillIn = (command: string): string =>
  command.replace('FILE', 'prod.yaml').replace('DIR', dataDirectory);

/** Stops the servers, prepares the survivor's directory, and starts the others empty. */
async function rebuildFrom(
  site: Site,
  survivor: Host | undefined,
  prepare: (survivor: Host) => Promise<unknown>,
): Promise<boolean> {
  const servers = site.select('servers').filter(({ isLost }) => !isLost);
  if (!servers.every(isUp) || survivor === undefined || !servers.includes(survivor)) return false;
  await Promise.all(servers.map((host) => host.stop()));
  try {
    await prepare(survivor);
    await site.emptyNodes(servers.filter((host) => host !== survivor));
  } finally {
    for (const host of new Set([survivor, ...servers])) host.start();
  }
  return true;
}

/** Each returns true if its condition held. Every remedy whose text occurs in the advice is followed. */
const remedies: readonly Remedy[] = [
  [
    /at ([\d.:, ]+): (?:`systemctl restart doozerd`|restart the (?:node|replica))/g,
    (site, [, addresses = '']) => restart(site, addresses),
  ],
  [
    /on a new machine, /g,
    async (site) => {
      const lost = site.select('servers').find(({ isLost }) => isLost);
      if (lost !== undefined) await site.replace(lost);
      return lost !== undefined;
    },
  ],
  [
    /(?:permanently lost, run|stopped for good, dismiss it:) `(doozer [^`]+)`/g,
    async (site, [, command], { cause }) =>
      listAddresses(cause).every((address) => isGone(site, address)) && run(site, command),
  ],
  [
    /^fix the cause/g,
    async (site, _, { cause }) => {
      const command = /(?:new store with|then run) `\S+ (doozer backup init [^`]+)`/.exec(cause);
      return command?.[1]?.endsWith(site.store) === true && run(site, command[1]);
    },
  ],
  [
    /list the last writes: `(doozerd read [^`]+)`.* dismiss this alarm, [^`]*`(rm [^`]+)`/g,
    async (site, [, read = '', dismiss = ''], { at }) => {
      const host = site.findByAddress(at ?? '');
      if (!isUp(host)) return false;
      await host.run(read);
      await host.run(dismiss);
      return true;
    },
  ],
  [/^`(doozer promote [\d.:]+)`/g, (site, [, command]) => run(site, command)],
  [
    /^restart the node with the current --backup/g,
    async (site, _, { at }) => {
      const host = site.findByAddress(at ?? '');
      host?.write('prod.yaml', site.config);
      return restart(site, at ?? '');
    },
  ],
  [
    /if this is the real cluster, stop the copy and run `([^`]+)`/g,
    async (site, [, command]) => {
      for (const host of site.hosts.values()) if (host.name.endsWith('-copy')) await host.halt();
      return run(site, command);
    },
  ],
  [
    /^stop all nodes of this cluster, .*?if this is the real cluster, `([^`]+)`.*then start that node, and the others with empty data/g,
    (site, [, command = ''], { at }) =>
      rebuildFrom(site, site.findByAddress(at ?? ''), (survivor) => survivor.run(fillIn(command))),
  ],
  [
    /^stop these nodes, unless this is the cluster that you want to keep/g,
    async (site, _, { at, cause }) => {
      // A successor that has started on this very machine no longer exists.
      const [, successor, command] =
        /started at (\S+); to keep this [^`]+`([^`]+)`/.exec(cause) ?? [];
      if (command === undefined || successor !== at) return false;
      return rebuildFrom(site, site.findByAddress(at), (host) => host.run(fillIn(command)));
    },
  ],
  [
    /and remove ([\d.:]+) from .* started by mistake, stop its nodes, move their data directories aside/g,
    async (site, [, address = '']) => {
      const host = site.findByAddress(address);
      if (!site.wasEmptied || !isUp(host)) return false;
      await host.stop();
      await site.emptyNodes([host]).finally(() => host.start());
      return true;
    },
  ],
  [
    /directories are permanently lost, stop all nodes, [^`]*`([^`]+)`/g,
    async (site, [, command = ''], { cause }) => {
      const missing = listAddresses(cause);
      const isErased = (address: string) =>
        isGone(site, address) ||
        (site.wasEmptied && new RegExp(`${address} \\(\\w+ responds at`).test(cause));
      const survivor = site
        .select('servers')
        .find(({ address }) => !missing.includes(`${address}:8046`));
      if (!missing.every(isErased)) return false;
      return rebuildFrom(site, survivor, async (host) => {
        const { stderr, stdout } = await host.try(fillIn(command));
        const next = /run "([^"]+)" to start it/.exec(stdout)?.[1];
        if (next !== undefined) return host.run(next);
        if (!stderr.includes('doozerd restore')) throw new Error(stderr);
        // The page's step for a backup that is ahead.
        await site.emptyNodes([host]);
        return host.run(fillIn('doozerd restore --config FILE DIR --replace --force'));
      });
    },
  ],
  [
    /every server with that data is permanently lost, stop all nodes, [^`]*`([^`]+)`/g,
    async (site, [, command = '']) => {
      const servers = site.select('servers');
      if (!site.wasEmptied || !servers.some(({ isLost }) => isLost)) return false;
      return rebuildFrom(
        site,
        servers.find(({ isLost }) => !isLost),
        async (host) => {
          await site.emptyNodes([host]);
          const { status, stderr } = await host.try(fillIn(command));
          if (status === 0) return;
          if (!stderr.includes('--force')) throw new Error(stderr);
          await host.run(`${fillIn(command)} --force`);
        },
      );
    },
  ],
  [
    /^if the cluster has moved, restart this node with the new address of a voter: `([^`]+)`/g,
    async (site, [, option = ''], { at, cause }) => {
      const host = site.findByAddress(at ?? '');
      const others = site.select('servers').filter((one) => one !== host && !one.isLost);
      const moved = others.find((one) => isUp(one) && !cause.includes(`${one.address}:8046`));
      if (moved === undefined || !isNode(host) || !isUp(host)) return false;
      if (!listAddresses(cause).every((address) => isGone(site, address))) return false;
      for (const [unit, command] of host.units)
        host.units.set(unit, `${command} ${option.replace('HOST:PORT', `${moved.address}:8046`)}`);
      await host.restart();
      return true;
    },
  ],
  [
    /^start (\w+) on the machine that ran it last; only if that is lost, [^`]*`([^`]+)`/g,
    async (site, [, , command]) => site.hasLostShop && run(site, command),
  ],
  [
    /^list the choices on that machine: `([^`]+)`/g,
    async (site, [, command = '']) => {
      for (const host of site.select('shops')) {
        const { stdout } = await host.try(command);
        const text = stdout.split('the end of ')[0]?.replace(/\s+/g, ' ') ?? '';
        const isStandby = text.includes('choose here only if that machine is lost');
        if (isStandby && !site.hasLostShop) continue;
        const offered = text.match(/doozer run --choose (local|store) \w+/g) ?? [];
        const choice = offered.at(isStandby ? -1 : 0);
        if (choice !== undefined) return host.run(choice).then(() => true);
      }
      return false;
    },
  ],
];

/** Advice to wait, or to repair a machine or its network, which the end of each fault does. */
const passive =
  /^(wait|retry|an election|start the (missing voters|other seeds)|do not stop|use another node|free up space|find the largest|check (the|each) (node's|disk|firewall)|at \S+ (wait|check again|`timedatectl))/;

export class Operator {
  /** The advice that matched no remedy. */
  readonly unclear = new Set<string>();
  /** The remedies that were followed in this episode. */
  followed: string[] = [];
  readonly #site: Site;
  readonly #log: (text: string) => void;
  #dueMsByProblem = new Map<string, number>();

  constructor(site: Site, log: (text: string) => void) {
    this.#site = site;
    this.#log = log;
  }

  /** Returns `null` if no node responds. */
  async readStatus(machine = 'operator'): Promise<ClusterStatus | null> {
    const { stdout } = await this.#site.host(machine).try('. ./prod.env; doozer status --json');
    const status = (stdout.startsWith('{') ? JSON.parse(stdout) : {}) as ClusterStatus;
    return status.members === undefined ? null : status;
  }

  /** Follows the first advice that is due and applies. */
  async act({ problems }: ClusterStatus): Promise<void> {
    const toKey = ({ name, next }: StatusProblem): string => `${name} ${next}`;
    const dueMs = new Map(
      problems
        .map(toKey)
        .map((key) => [key, this.#dueMsByProblem.get(key) ?? sharedMs() + reactionMs]),
    );
    this.#dueMsByProblem = dueMs;
    for (const problem of problems) {
      if (sharedMs() < (dueMs.get(toKey(problem)) ?? 0) || !(await this.#follow(problem))) continue;
      dueMs.set(toKey(problem), sharedMs() + patienceMs);
      return;
    }
  }

  async #follow(problem: StatusProblem): Promise<boolean> {
    const { name, next } = problem;
    const steps = remedies.flatMap(([advice, follow]) =>
      [...next.matchAll(advice)].map((match) => ({ match, follow })),
    );
    if (steps.length === 0 && !passive.test(next)) this.unclear.add(`${name}: ${next}`);
    let hasActed = false;
    for (const { follow, match } of steps) {
      const result = await follow(this.#site, match, problem).catch(errorMessage);
      if (result === false) continue;
      hasActed = true;
      this.followed.push(match[0]);
      this.#log(
        `  the operator follows "${match[0]}" (${name})${result === true ? '' : `: ${result}`}`,
      );
    }
    return hasActed;
  }
}
