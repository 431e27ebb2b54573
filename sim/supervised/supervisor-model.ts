import {
  type ClusterSnapshot,
  DataSync,
  type ProgramControl,
  type ProgramEvent,
  RunLoop,
} from '../../src/agent/run-loop/index.ts';
import {
  type RunState,
  toHolderProblem,
  toShownState,
  toStoredPhase,
  wantsLock,
} from '../../src/agent/run-state/index.ts';
import { CommandsModel, type DataEffects, DirectoryModel } from './data-models.ts';
import type { RunFiles } from './disk.ts';
import { LockModel } from './lock-model.ts';
import { type Machine, type Site, tickMs } from './site.ts';

const storeTimeoutMs = 30_000;

/** A supervisor process. It runs the real `RunLoop` and `DataSync` on simulated effects. */
export class SupervisorModel {
  readonly #site: Site;
  readonly #host: Machine;
  readonly #boot: string;
  readonly #lock: LockModel;
  #loop: RunLoop | null = null;
  #data: DataSync | null = null;
  #isDead = false;
  #suspended: { readonly sinceMs: number; readonly pending: (() => void)[] } | null = null;
  #doom: { effectsLeft: number; readonly strike: () => void } | null = null;
  /** Polls the program for the current task. */
  #poll: (() => void) | null = null;
  #observed = '';

  constructor(site: Site, host: Machine) {
    this.#site = site;
    this.#host = host;
    this.#boot = host.boot?.id ?? '';
    this.#lock = new LockModel(site, host, this.#boot, (lock) => {
      if (this.#write({ lock }) && lock !== null) host.watchLease(lock.endMs);
    });
  }

  get state(): RunState | null {
    return this.#loop?.state ?? null;
  }

  get token(): number | null {
    return this.#lock.token;
  }

  get isSuspended(): boolean {
    return this.#suspended !== null;
  }

  get suspendedMs(): number {
    return this.#site.world.nowMs - (this.#suspended?.sinceMs ?? this.#site.world.nowMs);
  }

  get isConnected(): boolean {
    return this.#lock.isConnected && !this.isSuspended;
  }

  begin(isSuccessor: boolean): void {
    const { checkers, fail, prng } = this.#site;
    const host = this.#host;
    const { order, phase, stopOptions } = host.disk.run;
    const { lease } = this.#lock;
    if (lease !== null) host.watchLease(lease.endMs);
    const program = host.program === null ? 'none' : 'same';
    const found = {
      boot: this.#boot,
      isSuccessor,
      stored: phase,
      lease,
      program,
      order,
      stopOptions,
    } as const;
    this.#data = this.#createDataSync();
    this.#loop = new RunLoop(host.config, found, {
      nowMs: () => host.uptimeMs,
      random: () => prng.below(1000) / 1000,
      show: (state) => this.#show(state),
      log: (line) => this.#log(line),
      acknowledgeRestart: () => host.disk.run.order === 'restart' && this.#write({ order: 'run' }),
      releaseLock: () => {
        if (!this.#effect()) return;
        checkers.onLockReleased(host, true);
        this.#lock.release();
      },
      program: this.#createProgramControl(),
      data: this.#data,
      onEnded: () => void this.#end(),
      onCrash: fail,
    });
  }

  kill(): void {
    if (this.#isDead) return;
    this.#isDead = true;
    this.#host.supervisor = null;
  }

  /** Calls `strike` just before the process's nth next effect. */
  doom(effectsLeft: number, strike: () => void): void {
    this.#doom = { effectsLeft, strike };
  }

  suspend(): void {
    this.#suspended ??= { sinceMs: this.#site.world.nowMs, pending: [] };
  }

  resume(): void {
    const pending = this.#suspended?.pending ?? [];
    this.#suspended = null;
    for (const wake of pending) if (!this.#isDead) wake();
  }

  tick(): void {
    const loop = this.#loop;
    if (loop === null || this.isSuspended || loop.state.phase.kind === 'ended') return;
    const { cluster } = this.#site;
    const host = this.#host;
    host.hasWatchdog = true;
    this.#lock.tick(wantsLock(loop.state));
    if (this.#isDead) return;
    const { order, stopOptions: options } = host.disk.run;
    loop.dispatch({ kind: 'lease', lease: this.#lock.lease, cluster: this.#lock.cluster });
    if (order !== 'run') loop.dispatch({ kind: 'order', order, options });
    if (!loop.state.areVariablesKnown && this.isConnected && !host.has('noVariables')) {
      loop.dispatch({ kind: 'variablesKnown' });
    }
    if (Object.keys(host.disk.run.answers).length > 0) loop.tick();
    this.#poll?.();
    if (this.#isDead) return;
    const files = `${cluster.revision} ${cluster.queue[0]?.token}`;
    if (!this.isConnected) this.#observed = '';
    else if (this.#observed !== files) {
      this.#observed = files;
      loop.observeRecord().catch(this.#site.fail);
    }
    this.#publish(loop.state);
  }

  /** Returns false if the process is dead, so the effect must not happen. */
  #effect(): boolean {
    if (!this.#isDead && this.#doom !== null && this.#doom.effectsLeft-- === 0) this.#doom.strike();
    return !this.#isDead;
  }

  #write(changes: Partial<RunFiles>): boolean {
    if (this.#effect()) this.#host.writeRun(changes);
    return !this.#isDead;
  }

  /** Never resolves if the process dies first. */
  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#site.world.after(ms, () => {
        if (this.#suspended !== null) this.#suspended.pending.push(resolve);
        else if (this.#effect()) resolve();
      });
    });
  }

  #log(line: string): void {
    if (this.#isDead) return;
    this.#host.trace(line);
    this.#site.checkers.onLogged(this.#host, line);
  }

  #show(state: RunState): void {
    const before = this.#host.disk.run;
    const phase = toStoredPhase(state, this.#boot);
    const shown = toShownState(state);
    const refusal = state.refusal?.reason ?? null;
    const isSame =
      shown === before.state &&
      refusal === before.refusal &&
      (Object.keys(phase) as (keyof typeof phase)[]).every(
        (key) => phase[key] === before.phase?.[key],
      );
    if (isSame || !this.#write({ phase, refusal, state: shown })) return;
    if (phase.kind === 'loading')
      this.#site.checkers.onLoading(this.#host, state.tenure?.token ?? 0);
    if (phase.kind !== before.phase?.kind) this.#host.trace(`phase ${phase.kind}`);
  }

  #publish(state: RunState): void {
    const [holder] = this.#site.cluster.queue;
    const { lease } = this.#lock;
    if (!this.isConnected || lease?.isConfirmed !== true || holder?.token !== lease.token) return;
    holder.problem = toHolderProblem(state, this.#data?.hasQuestion === true);
    if (state.instance !== null) holder.instance = state.instance;
  }

  async #end(): Promise<void> {
    await this.#wait(1);
    this.#site.checkers.onLockReleased(
      this.#host,
      this.isConnected && this.#lock.lease?.isConfirmed === true,
    );
    this.#lock.release();
    if (!this.#write({ state: 'ended' })) return;
    this.kill();
    this.#host.onRunEnded();
  }

  #createProgramControl(): ProgramControl {
    const { prng, world } = this.#site;
    const host = this.#host;
    return {
      start: async (token, _signal, mayStart) => {
        await this.#wait(prng.below(300));
        if (mayStart() && this.#effect()) host.startProgram(token);
      },
      adopt: () => this.#log('adopts the program'),
      watch: (_signal, report) => this.#watchProgram(report),
      awaitRequests: () => this.#wait(prng.below(4) === 0 ? prng.below(30_000) : 1),
      stop: async (graceMs) => {
        const { program } = host;
        // Some programs ignore the stop signal.
        const stopMs = prng.below(4) === 0 ? graceMs : prng.below(1000);
        if (program !== null && this.#effect())
          program.exitsAtMs = Math.min(program.exitsAtMs, world.nowMs + stopMs);
        await new Promise<void>((resolve) => {
          this.#poll = () => host.program === null && resolve();
        });
        await this.#wait(1);
      },
      kill: () => this.#effect() && host.killProgram(),
      awaitVariables: async () => false,
    };
  }

  #watchProgram(report: (event: ProgramEvent) => void): void {
    const host = this.#host;
    let reported: string | null = null;
    this.#poll = () => {
      const state = host.has('unhealthy') ? 'failing' : 'passing';
      if (host.program === null)
        report({ kind: 'died', exit: { status: 1, reason: 'exited' }, isHung: false });
      else if (state !== reported) report({ kind: 'health', state, reason: '' });
      reported = state;
    };
  }

  #createDataSync(): DataSync {
    const { config, prng, world } = this.#site;
    const host = this.#host;
    const effects = this.#createDataEffects();
    const model =
      config.data === 'fenced' ? new DirectoryModel(effects) : new CommandsModel(effects);
    return new DataSync({
      data: host.config.data === 'none' ? [] : [model],
      previousOptions: {
        read: () => host.disk.run.options,
        write: async (options) => {
          if (this.#write({ options })) host.flush('options');
          await this.#wait(1);
        },
        readCopy: (source) =>
          'command' in source === model instanceof CommandsModel
            ? model.readCopy()
            : (host.disk.directory.formerCopy ?? null),
      },
      records: {
        readCluster: () => this.#readCluster(),
        known: {
          read: () => host.disk.run.known,
          write: (known) => this.#write({ known }),
          flush: async () => {
            if (this.#effect()) host.flush('known');
            await this.#wait(1);
          },
        },
        host: host.name,
        boot: this.#boot,
        nowMs: () => host.uptimeMs,
        createId: () => `${host.name}-${prng.below(2 ** 31)}`,
      },
      readViews: () => host.disk.run.views,
      writeViews: (views) => this.#write({ views }),
      describeChoices: () => [],
      readAnswers: () => host.disk.run.answers,
      clearAnswers: () => this.#write({ answers: {} }),
      log: (line) => this.#log(line),
      sleep: (ms) => this.#wait(ms),
      wallMs: () => Math.floor(world.nowMs),
      formatTime: String,
    });
  }

  async #readCluster(): Promise<ClusterSnapshot> {
    const { checkers, cluster } = this.#site;
    const { revision, ...record } = await this.#request(() => ({
      ...cluster.record,
      waiters: cluster.queue.slice(1).map(({ process }) => process),
      revision: cluster.revision,
    }));
    const write: ClusterSnapshot['write'] = (run, token) =>
      this.#request(() => {
        const isHeld = token === null || cluster.queue[0]?.token === token;
        if (!isHeld || revision !== cluster.revision) throw new Error('the comparison failed');
        cluster.write(run);
        this.#host.trace(`records ${JSON.stringify(run)}`);
        checkers.onRecorded(run);
      });
    const writeUnkept: ClusterSnapshot['writeUnkept'] = (start, token) =>
      this.#request(() => {
        if (cluster.queue[0]?.token === token) cluster.unkept = start;
      });
    return { ...record, write, writeUnkept };
  }

  async #request<T>(work: () => T): Promise<T> {
    const { prng } = this.#site;
    const check = async (): Promise<void> => {
      await this.#wait(1 + prng.below(50));
      if (this.#lock.isConnected) return;
      await this.#wait(5000);
      throw new Error('the cluster does not respond');
    };
    await check();
    const result = work();
    await check();
    return result;
  }

  #createDataEffects(): DataEffects {
    const { checkers, prng, store, transferMsMax, world } = this.#site;
    const host = this.#host;
    const isMistyped = host.mistake === 'otherStore';
    const isStoreAway = (): boolean =>
      isMistyped || host.has('storeRefuses') || host.has('storeHangs');
    const isResponseLost = (): boolean => host.has('storeLosesResponses') && prng.below(4) === 0;
    return {
      boot: this.#boot,
      store,
      isMistyped,
      nowMs: () => Math.floor(world.nowMs),
      directory: () => host.disk.directory,
      write: async (changes) => {
        while (host.has('diskFrozen')) await this.#wait(tickMs);
        if (this.#effect()) host.writeDirectory(changes);
        await this.#wait(1);
      },
      allocate: () => {
        if (host.has('diskFull')) throw new Error('the disk is full');
      },
      call: async (work) => {
        await this.#wait(host.has('storeHangs') ? storeTimeoutMs : 1 + prng.below(50));
        if (isStoreAway()) throw new Error('the store is away');
        const result = work();
        await this.#wait(1);
        if (isResponseLost()) throw new Error('the store did not respond');
        return result;
      },
      runCommand: (signal, work) =>
        new Promise((resolve, reject) => {
          if (signal.aborted || !this.#effect())
            return this.#isDead ? undefined : reject(new Error('cancelled'));
          const command = {};
          host.command = command;
          const finish = (error: string | null): void => {
            if (host.command === command) host.command = null;
            void this.#wait(1).then(() => (error === null ? resolve() : reject(new Error(error))));
          };
          signal.addEventListener('abort', () => !this.#isDead && finish('the command was killed'));
          world.after(host.has('storeHangs') ? storeTimeoutMs : prng.below(transferMsMax), () => {
            if (host.command !== command || isStoreAway()) return finish('the command failed');
            work();
            finish(isResponseLost() ? 'the command failed at its end' : null);
          });
        }),
      writeFromCommand: (changes) => host.writeDirectory(changes),
      transfer: () => this.#wait(prng.below(transferMsMax)),
      onLoadBegun: () => checkers.onLoadBegun(host),
      onStored: (save) => checkers.onStored(host, save),
    };
  }
}
