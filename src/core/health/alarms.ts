import { limits } from '../../base/index.ts';

/** A condition that needs an operator's attention. It stays active until the condition ends. */
export type Alarm = {
  /** A stable, hyphenated identifier for metrics and scripts, such as `disk-full`. */
  readonly name: string;
  /** Describes the problem, including the relevant values. */
  readonly cause: string;
  /**
   * The suggested fix. Commands are in backquotes, and `doozer status` prints each on a separate
   * line for copying.
   */
  readonly next: string;
};

export type RaisedAlarm = Alarm & {
  /** Replaces a `cause` that contains paths or account names, for clients other than operators. */
  readonly redactedCause?: string;
  /** True while routine work explains the alarm, so that it is not logged as an error. */
  readonly isExpected?: boolean;
};

const warningNames: readonly string[] = [
  'watches-refused',
  'client-memory-full',
  'directory-quota-low',
  'directory-quota-full',
];

/** Returns true if the alarm concerns single applications, so that the cluster counts as healthy despite it. */
export const isWarning = ({ name }: Pick<Alarm, 'name'>): boolean => warningNames.includes(name);

/** Called when an alarm is raised, changes its cause, or is cleared or withdrawn. */
export type AlarmListener = (alarm: RaisedAlarm, state: 'raised' | 'cleared' | 'withdrawn') => void;

/**
 * The active alarms of one node, as shown by status, metrics, the log and the web view. The
 * component that detects a problem raises and clears its alarm.
 *
 * There is at most one alarm per name. Beyond `limits.alarmsMax` names, new alarms are only passed
 * to the listener.
 */
export class Alarms {
  readonly #listener: AlarmListener;
  readonly #active = new Map<string, RaisedAlarm>();
  readonly #detailByName = new Map<string, string>();

  constructor(listener: AlarmListener = () => undefined) {
    this.#listener = listener;
  }

  /** The active alarms as any client may see them, without paths and account names. */
  get active(): readonly Alarm[] {
    return [...this.#active.values()].map(({ name, cause, next, redactedCause = cause }) => ({
      name,
      cause: redactedCause,
      next,
    }));
  }

  /** The active alarms with their details, which only operators may see. */
  get activeWithDetails(): readonly Alarm[] {
    return [...this.#active.values()].map(({ name, cause, next }) => {
      const detail = this.#detailByName.get(name);
      return { name, cause: detail === undefined ? cause : `${cause}; ${detail}`, next };
    });
  }

  /**
   * Sets a string that follows the cause until the alarm clears, without calling the listener.
   * Returns false if the alarm is not active.
   */
  setDetail(name: string, detail: string): boolean {
    if (!this.#active.has(name)) return false;
    this.#detailByName.set(name, detail);
    return true;
  }

  hasDetail(name: string): boolean {
    return this.#detailByName.has(name);
  }

  /** Does nothing if the alarm is already active with the same cause, and is as expected as before. */
  raise(alarm: RaisedAlarm): void {
    const active = this.#active.get(alarm.name);
    if (active?.cause === alarm.cause && active.isExpected === alarm.isExpected) return;
    if (this.#active.has(alarm.name) || this.#active.size < limits.alarmsMax) {
      this.#active.set(alarm.name, alarm);
    }
    this.#listener(alarm, 'raised');
  }

  clear(name: string): void {
    this.#remove(name, 'cleared');
  }

  /** Removes an alarm whose cause is no longer checked, and so may persist. */
  withdraw(name: string): void {
    this.#remove(name, 'withdrawn');
  }

  #remove(name: string, state: 'cleared' | 'withdrawn'): void {
    const alarm = this.#active.get(name);
    if (alarm === undefined) return;
    this.#active.delete(name);
    this.#detailByName.delete(name);
    this.#listener(alarm, state);
  }

  /** Raises `alarms` and clears the other alarms named in `kinds`. */
  reconcile(kinds: Iterable<string>, alarms: readonly RaisedAlarm[]): void {
    const names = new Set(alarms.map(({ name }) => name));
    for (const kind of kinds) if (!names.has(kind)) this.clear(kind);
    for (const alarm of alarms) this.raise(alarm);
  }
}
