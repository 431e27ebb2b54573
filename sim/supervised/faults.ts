import type { LastRun } from '../../src/agent/run-state/index.ts';
import { must } from '../../src/base/index.ts';
import { type Disk, emptyDisk } from './disk.ts';
import type { Host } from './host.ts';
import type { Condition, Site } from './site.ts';
import type { StoreObjects } from './store-model.ts';

/** The state of everything at one moment, to which a fault can roll a part back. */
type Snapshot = {
  readonly disks: readonly Disk[];
  readonly objects: StoreObjects;
  readonly last: LastRun | null;
};

/** Injects a fault, and returns the function that ends it. */
type Fault = (host: Host) => (() => void) | undefined;

const frozenMs = 30_000;

/** The things that happen to machines, stores and clusters. */
export class Faults {
  readonly #site: Site;
  readonly #hosts: readonly Host[];
  readonly #snapshots: Snapshot[] = [];
  #clusterOutageCount = 0;

  readonly #faults = {
    killProgram: (host) => void host.killProgram(),
    killSupervisor: (host) => void host.supervisor?.kill(),
    killWatchdogAndSupervisor: (host) => {
      this.#killSupervision(host);
      return () => host.startRun();
    },
    killAtEffect: (host) => this.#interruptAtEffect([host]),
    interruptTakeover: (host) => {
      const restart = this.#interruptAtEffect(this.#hosts.filter((other) => other !== host));
      if (this.#site.prng.below(2) === 0) host.powerOff();
      else host.stopRun(emptyDisk.run.stopOptions);
      return () => {
        restart();
        host.startRun();
      };
    },
    suspendSupervisor: (host) => {
      const { supervisor } = host;
      supervisor?.suspend();
      if (this.#site.prng.below(2) === 0 && supervisor !== null) host.hasWatchdog = false;
      return () => supervisor?.resume();
    },
    noSuccessor: (host) => this.#killUnder('noSuccessor', host),
    noVariables: (host) => {
      host.killProgram();
      return this.#killUnder('noVariables', host);
    },
    stop: (host) => {
      const { checkers, prng } = this.#site;
      const isForced = prng.below(8) === 0;
      if (isForced) checkers.onForcedStop();
      host.stopRun({ stopMs: this.#pick([null, null, 20_000, 300_000]), isForced });
      return () => host.startRun();
    },
    restart: (host) => void (host.disk.run.order === 'run' && host.writeRun({ order: 'restart' })),
    unhealthy: (host) => this.#impose('unhealthy', [host]),
    crashing: (host) => this.#impose('crashing', [host]),
    diskFull: (host) => this.#impose('diskFull', [host]),
    diskFrozen: (host) => {
      // A synchronous call blocks the supervisor, and each of its successors.
      const blocked = this.#site.prng.below(2) === 0 ? host.supervisor : null;
      const ends = [this.#impose('diskFrozen', [host])];
      if (blocked !== null) ends.push(this.#impose('noSuccessor', [host]), () => blocked.resume());
      blocked?.suspend();
      const thaw = (): void => {
        for (const end of ends.splice(0)) end();
      };
      this.#site.world.after(frozenMs, thaw);
      return thaw;
    },
    diskUnmounted: (host) => {
      const { checkers, config, prng } = this.#site;
      // doozer does not know where the data of `--save` is, so its state must be on the same disk.
      if (config.data === 'fenced' && prng.below(2) === 0) {
        const { directory } = host.disk;
        checkers.onDamage('directory');
        const inode = (): number => host.disk.directory.inode + 1;
        host.writeDirectory({ ...emptyDisk.directory, inode: inode() });
        return () => host.writeDirectory({ ...directory, inode: inode() });
      }
      host.powerOff();
      const { disk } = host;
      this.#reboot(host, emptyDisk)();
      return () => this.#bootImage(host, disk)();
    },
    otherOptions: (host) => this.#useOtherOptions(host),
    otherOptionsOnStandby: (host) =>
      this.#useOtherOptions(this.#pick(this.#hosts.filter((other) => other !== host))),
    idle: () => this.#impose('idle', this.#hosts),
    idleStopWithoutStore: (host) => {
      const ends = [this.#impose('idle', this.#hosts)];
      this.#site.world.after(this.#site.prng.below(100_000), () => {
        if (ends.length > 0) ends.push(this.#stopWithoutStore(host));
      });
      return () => {
        for (const end of ends.splice(0)) end();
      };
    },
    partition: (host) => this.#impose('partitioned', [host]),
    storeAway: (host) => {
      const condition = this.#pick([
        'storeRefuses',
        'storeRefuses',
        'storeHangs',
        'storeLosesResponses',
      ] as const);
      return this.#impose(condition, this.#pick([[host], this.#hosts]));
    },
    storeUnmounted: (host) => this.#impose('storeRefuses', [host]),
    stopWithoutStore: (host) => this.#stopWithoutStore(host),
    powerLoss: (host) => this.#reboot(host, null),
    diskLost: (host) => this.#reboot(host, emptyDisk),
    oldImage: (host) =>
      this.#bootImage(host, this.#pick(this.#snapshots).disks[this.#hosts.indexOf(host)]),
    copyOfMachine: (host) => {
      const disks = this.#pick([
        this.#pick(this.#snapshots).disks,
        this.#hosts.map(({ disk }) => disk),
      ]);
      const copy = this.#pick(this.#hosts.filter((other) => other !== host));
      this.#bootImage(copy, disks[this.#hosts.indexOf(host)]);
      return void copy.startRun();
    },
    directoryReplaced: (host) => {
      // doozer does not know where the data of `--save` is.
      if (this.#site.config.data !== 'fenced') return;
      const old = this.#pick(this.#snapshots).disks[this.#hosts.indexOf(host)];
      this.#site.checkers.onDamage('directory');
      return void host.writeDirectory({
        ...must(this.#pick([old, old, emptyDisk]), 'a disk').directory,
        inode: host.disk.directory.inode + 1,
      });
    },
    storeRolledBack: () => {
      this.#site.checkers.onDamage('store');
      this.#site.store.objects = this.#pick(this.#snapshots).objects;
      return undefined;
    },
    recordDeleted: () => {
      const { checkers, cluster } = this.#site;
      checkers.onDamage('cluster');
      return void cluster.write(null);
    },
    clusterDown: () => this.#stopCluster(),
    clusterReplaced: () => {
      const restart = this.#stopCluster();
      return () => {
        this.#replaceCluster();
        restart();
      };
    },
    clusterReplacedAtOnce: () => void this.#replaceCluster(),
  } satisfies Record<string, Fault>;

  constructor(site: Site, hosts: readonly Host[]) {
    this.#site = site;
    this.#hosts = hosts;
  }

  get names(): readonly string[] {
    return Object.keys(this.#faults);
  }

  takeSnapshot(): void {
    const { cluster, store } = this.#site;
    this.#snapshots.push({
      disks: this.#hosts.map(({ disk }) => disk),
      objects: store.objects,
      last: cluster.last,
    });
  }

  /** Injects the fault, usually on the machine that has the lock. Returns the function that ends it. */
  inject(name: string, victim?: Host): () => void {
    const { cluster, prng, world } = this.#site;
    const holder = this.#hosts.find((host) => host.name === cluster.queue[0]?.host);
    const host = victim ?? ((prng.below(4) > 0 && holder) || this.#pick(this.#hosts));
    world.trace(() => `-- ${name} ${host.name}`);
    const faults: Record<string, Fault> = this.#faults;
    const end = faults[name]?.(host);
    return () => {
      if (end !== undefined) world.trace(() => `-- end of ${name} ${host.name}`);
      end?.();
    };
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#site.prng.below(choices.length)] as T;
  }

  #impose(condition: Condition, hosts: readonly Host[]): () => void {
    this.#site.world.trace(() => `-- ${condition} on ${hosts.map(({ name }) => name).join('')}`);
    for (const host of hosts) host.count(condition, 1);
    return () => {
      for (const host of hosts) host.count(condition, -1);
    };
  }

  #stopWithoutStore(host: Host): () => void {
    const mount = this.#impose('storeRefuses', [host]);
    host.stopRun({ stopMs: 20_000, isForced: false });
    return () => {
      mount();
      host.startRun();
    };
  }

  /** Reboots the machine with a wrong command, which the operator corrects once faults have ended. */
  #useOtherOptions(host: Host): (() => void) | undefined {
    const { data } = this.#site.config;
    if (data === 'none') return;
    host.nextMistake = data === 'fenced' ? this.#pick(['noData', 'otherStore'] as const) : 'noData';
    host.trace(`gets the mistake ${host.nextMistake}`);
    this.#reboot(host, null)();
    return () => {
      host.nextMistake = null;
    };
  }

  #interruptAtEffect(hosts: readonly Host[]): () => void {
    for (const host of hosts) {
      const strike = this.#pick([
        () => host.supervisor?.kill(),
        () => this.#killSupervision(host),
        () => host.powerOff(),
        () => host.stopRun(emptyDisk.run.stopOptions),
      ]);
      host.supervisor?.doom(this.#site.prng.below(40), () => {
        host.trace('is interrupted at an effect');
        strike();
      });
    }
    return () => {
      for (const host of hosts) host.startRun();
    };
  }

  #killUnder(condition: Condition, host: Host): () => void {
    host.supervisor?.kill();
    return this.#impose(condition, [host]);
  }

  #killSupervision(host: Host): void {
    host.hasWatchdog = false;
    host.supervisor?.kill();
  }

  #reboot(host: Host, disk: Disk | null): () => void {
    host.powerOff();
    if (disk !== null) host.replaceDisk(disk);
    return () => host.startRun();
  }

  #bootImage(host: Host, image: Disk | undefined): () => void {
    this.#site.checkers.onDamage('image');
    return this.#reboot(host, image ?? emptyDisk);
  }

  #replaceCluster(): void {
    const { checkers, cluster } = this.#site;
    checkers.onDamage('cluster');
    for (const host of this.#hosts) host.hasKnownOldCluster = Boolean(host.disk.run.phase?.cluster);
    cluster.replace(this.#pick([null, null, cluster.last, this.#pick(this.#snapshots).last]));
  }

  #stopCluster(): () => void {
    const { cluster } = this.#site;
    this.#clusterOutageCount++;
    cluster.isUp = false;
    return () => {
      cluster.isUp = --this.#clusterOutageCount === 0;
    };
  }
}
