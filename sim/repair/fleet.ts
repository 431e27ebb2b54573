import type { NodeId } from '../../src/base/index.ts';
import { Client } from '../../src/client/index.ts';
import type { InstanceOptions } from '../../src/server/lifecycle/index.ts';
import { Checkers } from '../checkers/checkers.ts';
import { KeptWritesChecker } from '../checkers/kept-writes.ts';
import { RollbackChecker } from '../checkers/old-copies.ts';
import { SimDisk } from '../disk/disk.ts';
import { ClientHistory } from '../history.ts';
import { findLeader, Machine } from '../machine.ts';
import { createSimDial } from '../net/dial.ts';
import { SimNet } from '../net/net.ts';
import { smallSegments, toAddress } from '../options.ts';
import { SimProcess, steadyPace } from '../process.ts';
import { Violation } from '../witness.ts';
import type { World } from '../world.ts';
import { type NameKind, SharedName, sharedName } from './shared-name.ts';

/** Machines that all run the same command, with one name as their seed, and have no operator. */
export class Fleet {
  readonly world: World;
  readonly net: SimNet;
  readonly checkers: Checkers;
  /** The machines that have not been retired. */
  readonly machines: Machine[] = [];
  /** The options of the next start of any machine. */
  options: InstanceOptions;
  /** Decides whether the name leads a caller at this address to the machine. */
  isListed: (machine: Machine, caller: string) => boolean = () => true;
  readonly #retired: Machine[] = [];
  readonly #name: SharedName;
  readonly #observer: RollbackChecker;
  readonly #onViolation: (violation: unknown) => void;

  constructor(
    world: World,
    nameKind: NameKind,
    options: Partial<InstanceOptions>,
    onViolation: (violation: unknown) => void,
  ) {
    this.world = world;
    this.#onViolation = onViolation;
    this.options = { ...defaultOptions, ...options };
    this.#name = new SharedName(world, nameKind, (caller) =>
      this.machines.filter((it) => this.isListed(it, caller)).map(({ address }) => address),
    );
    this.net = new SimNet(world);
    this.net.findDestination = this.#name.findDestination;
    const never = (): boolean => false;
    this.checkers = new Checkers({
      writtenValues: world.writtenValues,
      history: new ClientHistory(() => world.nowMs),
      minVoters: this.options.minVoters,
      hasOperatorShrunkCluster: never,
      wasRolledBack: never,
      mayRemoveItself: never,
      hasStayedReachable: never,
      mayHaveLostData: never,
      mayHaveSkippedQuorum: never,
      hasMonotonicRevisions: never,
      hasSession: never,
      getClockBounds: () => ({ fastestRate: 1, aheadMs: 0 }),
      getExpiryErrorMs: () => 0,
    });
    this.#observer = new RollbackChecker(
      this.checkers,
      new KeptWritesChecker(this.machines),
      () => world.nowMs,
      () => 150,
    );
  }

  /** Adds a machine with a new address and an empty disk, without starting it. */
  add(): Machine {
    const { world, net } = this;
    const name = String.fromCharCode(65 + this.machines.length + this.#retired.length);
    const getOptions = (): InstanceOptions => this.options;
    const machine = new Machine(name, toAddress(name), {
      world,
      net,
      disk: new SimDisk(world, name, { slowMs: 1, tailMs: 0 }),
      observer: this.#observer,
      get options() {
        return getOptions();
      },
      createHostNetwork: this.#name.createHostNetwork,
      getClockPace: () => steadyPace,
      onExit: (_, error) => {
        if (error !== null) this.#onViolation(new Violation('repair', `${name} exited: ${error}`));
      },
      onViolation: this.#onViolation,
      store: null,
      onCopyReport: () => {},
    });
    this.machines.push(machine);
    return machine;
  }

  /** Takes a machine out of the name for good. Its process may still run. */
  retire(machine: Machine): void {
    machine.preventRestart();
    this.#retired.push(...this.machines.splice(this.machines.indexOf(machine), 1));
  }

  /** Returns true if every membership that may take effect has a majority without `machines`. */
  hasQuorumWithout(...machines: readonly Machine[]): boolean {
    const { clusterModel } = this.checkers;
    const gone = [...this.#retired, ...machines].flatMap((it) => [...it.everHostedNodeIds]);
    return clusterModel.hasQuorumWithout(new Set(gone), clusterModel.possibleVoterSets());
  }

  get leader(): Machine | null {
    return findLeader(this.machines);
  }

  /** The running machines that vote, or none during a change of voters. */
  get voters(): Machine[] {
    const { outgoing, voters } = this.checkers.membership;
    return outgoing === null ? this.#listRunning(voters) : [];
  }

  get spares(): Machine[] {
    return this.#listRunning(this.checkers.membership.learners);
  }

  /** Creates a client, which no fault of the network affects. */
  createClient(machines: readonly Machine[]): Client {
    const process = new SimProcess(this.world);
    const prng = this.world.createPrng(`client ${this.world.actionCount}`);
    return new Client(
      { dial: createSimDial(this.net, process), clock: process, prng },
      {
        addresses: machines.map(({ address }) => address),
        clusterName: this.options.clusterName,
        secret: this.options.secrets.rw,
        sessionLengthMs: null,
      },
    );
  }

  reportStateChanges(): void {
    for (const machine of this.machines) machine.reportStateChanges();
    for (const machine of this.#retired) machine.reportStateChanges();
  }

  #listRunning(ids: readonly NodeId[]): Machine[] {
    return this.machines.filter(
      ({ isUp, node }) =>
        isUp && node !== null && ids.includes(node.id) && node.stateAgeMs() !== null,
    );
  }
}

const defaultOptions: InstanceOptions = {
  clusterName: 'sim',
  seeds: [sharedName],
  attach: [],
  bootUri: null,
  pulseMs: 60_000,
  silenceMs: 3000,
  minVoters: 2,
  historyRevisions: 100,
  dataDirectory: 'data',
  secrets: { rw: '', ro: '' },
  version: 'sim',
  timing: { tickMs: 50, heartbeatTicks: 2, electionTimeoutTicks: 10 },
  wal: smallSegments,
};
