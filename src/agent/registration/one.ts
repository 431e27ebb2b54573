import { uptime } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, parseRecord } from '../../base/index.ts';
import type { ConnectOptions } from '../../client/connect/index.ts';
import {
  type Client,
  checkedInstance,
  type InstanceOptions,
  type Lock,
  put,
} from '../../client/index.ts';
import { instanceFile, instanceText } from '../../core/services/index.ts';
import { located } from './place.ts';
import { stayConnected } from './stay-connected.ts';

/** Options for a program that runs on only one of several machines. */
export type OnePlan = {
  readonly cluster: ConnectOptions;
  /** The lock's directory. */
  readonly lock: string;
  /**
   * The length of the lock's lease: another machine takes over this long after the last renewal.
   */
  readonly lengthMs: number;
  /** The human-readable content of the lock's file. */
  readonly body: string;
  /** The service to register, or `null` if the program is not a service. */
  readonly service: {
    readonly name: string;
    readonly advertised: string;
    readonly instance: Omit<InstanceOptions, 'address' | 'state' | 'reason'>;
  } | null;
  /** Stores one line on this machine, so that a successor process can resume the lock. */
  readonly notes: { readonly read: () => string | null; readonly write: (line: string) => unknown };
  /**
   * Called each time the lock is acquired or resumed. The signal aborts when the lock or the client
   * is lost.
   */
  readonly beside?: (client: Client, id: string, over: AbortSignal) => void;
  /** Receives one line for each change. */
  readonly note: (line: string) => void;
};

/**
 * The locally stored record of a lock. It is guaranteed to be held until `endMs`, in ms since boot.
 */
type Noted = {
  /**
   * The cluster id, because another cluster may have a lock with the same path, token and lease.
   * Earlier releases omit it.
   */
  readonly cluster?: string;
  readonly path: string;
  readonly token: number;
  readonly lease: number;
  readonly lengthMs: number;
  readonly endMs: number;
};

type OneTurn = {
  readonly token: number;
  readonly env: Readonly<Record<string, string>>;
  readonly ending: AbortSignal;
  readonly over: AbortSignal;
};

const onlyId = 'one';
/**
 * The fractions of the lease that remain when the program is asked to stop, and when it is killed.
 */
const askedAt = 1 / 3;
const endedAt = 1 / 10;
const lookMs = 100;
/** The delay after a failed request. */
const againMs = 1000;
/** How often to check that the instance's file still exists. */
const fileLookMs = 5000;

/**
 * A permanent rejection this soon after startup is fatal, because the user is probably still there
 * to read it.
 */
const typedMs = 10_000;

/** Errors that a retry cannot fix unless the cluster is reconfigured. */
const refusals: ReadonlySet<string> = new Set([
  'ERR_ACCESS_DENIED',
  'ERR_BAD_PATH',
  'ERR_UNKNOWN_VERB',
  'ERR_WRONG_CLUSTER',
]);

/** A clock that advances during suspend and is the same in all processes. */
const nowMs = (): number => uptime() * 1000;

/**
 * Holds the lock that lets one of several machines run a program, and registers the program as the
 * only instance of its service, using the lock's lease and guard. The lock outlives this process,
 * so that a successor on this machine can resume it.
 */
export class One {
  readonly #plan: OnePlan;
  readonly #closed = new AbortController();
  readonly #work: Promise<void>;
  readonly #timer: NodeJS.Timeout;
  readonly #beganAtMs = nowMs();
  #noted: Noted | null;
  /** Set while this process is connected and certain to hold the lock. */
  #lock: Lock | null = null;
  #turn: { ending: AbortController; over: AbortController; turn: OneTurn } | null = null;
  #cluster = '';
  #health: Pick<InstanceOptions, 'state' | 'reason'> | null = null;
  #isOffered = false;
  /** Release the lock to the next waiter once the program has exited. */
  #isPassing = false;
  #isAway = false;
  #refusal: unknown = null;

  constructor(plan: OnePlan) {
    this.#plan = plan;
    this.#noted = notedIn(plan.notes.read());
    this.#timer = setInterval(() => this.#look(), lookMs);
    const { signal } = this.#closed;
    this.#work = stayConnected(
      plan.cluster,
      signal,
      (client, over) => this.#hold(client, over),
      (why) => this.#trouble(why),
    ).catch((error: unknown) => {
      this.#refusal = error;
    });
  }

  readonly tell = (state: 'passing' | 'failing' | 'draining', reason = ''): void => {
    this.#health = { state, reason };
  };

  readonly resumed = async (): Promise<OneTurn | null> => {
    const patienceMs = (this.#noted?.lengthMs ?? 0) * 2 * endedAt;
    while (this.#noted !== null && this.#lock === null && this.#leftMs() > patienceMs) {
      await sleep(lookMs / 5);
    }
    return this.#leftMs() > 0 ? this.#begin() : null;
  };

  readonly next = async (signal: AbortSignal): Promise<OneTurn | null> => {
    // The caller has already stopped the program.
    this.#turn = null;
    if (this.#isPassing) this.#letGo();
    while (!signal.aborted) {
      if (this.#refusal !== null) throw this.#refusal;
      const isHeld = this.#lock !== null && !this.#lock.isLost;
      if (isHeld && this.#leftMs() > this.#plan.lengthMs * askedAt) return this.#begin();
      await sleep(lookMs, null, { signal }).catch(() => null);
    }
    return null;
  };

  readonly offer = (): void => {
    this.#isOffered = true;
  };

  /** Releases the lock, which also deregisters the instance. */
  readonly close = async (): Promise<void> => {
    this.#turn = null;
    clearInterval(this.#timer);
    // Closing the client revokes its leases.
    this.#closed.abort();
    await this.#work;
    this.#forget();
  };

  #begin(): OneTurn {
    const { path = '', token = 0 } = this.#noted ?? {};
    const ending = new AbortController();
    const over = new AbortController();
    const env = { DOOZER_LOCK_PATH: path, DOOZER_LOCK_TOKEN: String(token) };
    const turn = { token, env, ending: ending.signal, over: over.signal };
    this.#turn = { ending, over, turn };
    return turn;
  }

  #leftMs(): number {
    return this.#noted === null ? 0 : Math.max(0, this.#noted.endMs - nowMs());
  }

  /** Enforces all deadlines by polling the clock, because timers can fire late. */
  #look(): void {
    if (this.#lock !== null && !this.#lock.isLost) this.#write(this.#lock);
    if (this.#turn === null) return;
    const { ending, over } = this.#turn;
    const leftMs = this.#leftMs();
    const { lengthMs } = this.#noted ?? this.#plan;
    if (leftMs <= lengthMs * askedAt) {
      ending.abort(
        this.#noted === null
          ? 'its lock was lost'
          : 'its lock may expire because the cluster is not responding',
      );
    }
    if (leftMs <= lengthMs * endedAt) over.abort();
  }

  #write({ lease, path, token }: Lock): void {
    const endMs = Math.floor(nowMs() + lease.leftMs());
    // Ignore jitter. A renewal moves the end by much more.
    if (this.#noted?.token === token && Math.abs(endMs - this.#noted.endMs) < lookMs) return;
    const { id, lengthMs } = lease;
    this.#noted = { cluster: this.#cluster, path, token, lease: id, lengthMs, endMs };
    this.#plan.notes.write(JSON.stringify(this.#noted));
  }

  /** Called when the lock was lost or released. */
  #forget(): void {
    this.#lock = null;
    this.#noted = null;
    this.#plan.notes.write('');
    this.#look();
  }

  #letGo(): void {
    const lock = this.#lock;
    this.#isPassing = false;
    this.#isOffered = false;
    this.#forget();
    void lock?.release().catch(() => undefined);
  }

  #trouble(why: ClusterError | null): void {
    const { note } = this.#plan;
    const isNew = this.#noted === null && nowMs() - this.#beganAtMs < typedMs;
    if (why !== null && refusals.has(why.code) && isNew) this.#refusal = why;
    else if (why?.code === 'ERR_QUOTA_EXCEEDED') note(`${why.message}; retrying`);
    else if (why !== null) note(`cannot use the cluster: ${why.message}; retrying`);
    else if (this.#isAway) note('the cluster is available again');
    this.#isAway = why !== null;
  }

  async #hold(client: Client, over: AbortSignal): Promise<void> {
    this.#cluster = (await client.members({ signal: over })).lineage?.clusterId ?? '';
    if ((this.#noted?.cluster ?? this.#cluster) !== this.#cluster) this.#forget();
    while (!over.aborted) {
      const noted = this.#noted;
      let lock = noted && (await client.resumeLock(noted, { signal: over }));
      if (noted !== null && lock === null) this.#forget();
      lock ??= await this.#wait(client, over);
      if (lock === null) continue;
      this.#lock = lock;
      this.#write(lock);
      this.#plan.beside?.(client, onlyId, AbortSignal.any([over, lock.lost]));
      await this.#serve(client, lock, over);
      // Keep the record if the lock may still exist: after a change of client, or after an outage
      // longer than the lease.
      if (over.aborted || this.#leftMs() <= 2 * lookMs) this.#lock = null;
      else if (this.#lock === lock) this.#forget();
    }
  }

  /** Waits for the lock. Returns `null` if the position in the queue was lost. */
  async #wait(client: Client, signal: AbortSignal): Promise<Lock | null> {
    const { body, lengthMs, lock } = this.#plan;
    try {
      return await client.lock(lock, { lengthMs, body, signal });
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'ERR_LOCK_LOST') return null;
      throw error;
    }
  }

  /**
   * While the lock is held, publishes the program's health and hands the lock over if it was
   * offered.
   */
  async #serve(client: Client, lock: Lock, over: AbortSignal): Promise<void> {
    const { note, service } = this.#plan;
    let address: string | null = null;
    let shown = '';
    let told = '';
    let lookedAtMs = Number.NEGATIVE_INFINITY;
    while (!over.aborted && this.#lock === lock && !lock.isLost) {
      let pauseMs = lookMs;
      try {
        if (nowMs() - lookedAtMs > fileLookMs) {
          lookedAtMs = nowMs();
          if (this.#isOffered) await this.#pass(client);
          if (service !== null) address = await located(service.advertised, address);
          if (!(await this.#isShown(client, lock))) shown = '';
        }
        const text = this.#text(address);
        if (text !== shown) {
          await this.#show(client, lock, text);
          told = '';
        }
        shown = text;
      } catch (error) {
        const { message } = error as Error;
        const isPassing = error instanceof ClusterError && !refusals.has(error.code);
        if (!isPassing && message !== told) {
          note(`${service?.name} is not registered: ${message}`);
          told = message;
        }
        lookedAtMs = Number.NEGATIVE_INFINITY;
        pauseMs = againMs;
      }
      await sleep(pauseMs, null, { signal: over }).catch(() => null);
    }
  }

  /** Returns the content of the instance's file, or an empty string while its health is unknown. */
  #text(address: string | null): string {
    const { lengthMs, service } = this.#plan;
    if (service === null || address === null || this.#health === null) return '';
    const options = { ...service.instance, ...this.#health, address, lengthMs };
    return instanceText({ ...checkedInstance(service.name, options).instance, isSingle: true });
  }

  /** The path is the same on every machine, so that there are never two instances. */
  get #path(): string | null {
    const { service } = this.#plan;
    return service && instanceFile(service.name, onlyId);
  }

  async #show(client: Client, { guard, lease }: Lock, text: string): Promise<void> {
    if (this.#path === null || text === '') return;
    await client.transact({ compares: [guard], ifTrue: [put(this.#path, text, { lease })] });
  }

  /** Checks that no other client has deleted or overwritten the instance's file. */
  async #isShown(client: Client, { lease }: Lock): Promise<boolean> {
    return this.#path !== null && (await client.get(this.#path))?.lease === lease.id;
  }

  async #pass(client: Client): Promise<void> {
    const found = await client.stat(this.#plan.lock);
    this.#isOffered = false;
    if (found?.kind !== 'directory' || found.count < 2) return;
    this.#isPassing = true;
    this.#turn?.ending.abort('it is not becoming healthy and other machines are waiting');
  }
}

/** Returns `null` if the line is missing or malformed. */
function notedIn(line: string | null): Noted | null {
  const noted = parseRecord(line ?? '');
  if (noted === null) return null;
  const { cluster = '', endMs, lease, lengthMs, path, token } = noted;
  const isValid =
    [cluster, path].every((text) => typeof text === 'string') &&
    [lease, token].every((id) => Number.isSafeInteger(id)) &&
    [endMs, lengthMs].every((ms) => Number.isFinite(ms));
  return isValid ? (noted as Noted) : null;
}
