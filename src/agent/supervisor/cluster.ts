import { aborted } from '../../io/async/index.ts';
import type { HealthState } from './record.ts';

/** How a run is seen by other machines. */
export type Cluster = {
  /** Says how the program is; `draining`: it takes no new requests. */
  readonly tell: (state: Exclude<HealthState, 'unknown'> | 'draining', reason?: string) => void;
  /** `null`: other machines may run the same. */
  readonly turns: Turns | null;
  /** Takes the run out, once its program has ended. */
  readonly close: () => Promise<void>;
};

/** Decides on which of several machines a program runs. */
export type Turns = {
  /** The turn under which the program that is there was started, renewed if the cluster answers; `null`: it is over. */
  readonly resumed: () => Promise<Turn | null>;
  /** Resolves when the program may be started here; `null`: `signal` came first. @throws why it never will. */
  readonly next: (signal: AbortSignal) => Promise<Turn | null>;
  /** The program does not get well: the turn ends, if others wait. */
  readonly offer: () => void;
};

/** For as long as a program may run here. */
export type Turn = {
  /** Rises with each machine that has its turn. */
  readonly token: number;
  /** For the program's environment: with its token it proves elsewhere that it is its turn. */
  readonly env: Readonly<Record<string, string>>;
  /** Aborted when the program is to end, with the reason as a text. */
  readonly ending: AbortSignal;
  /** Aborted when it must not run for another moment. */
  readonly over: AbortSignal;
};

/** Resolves with why it has to end; without a turn never. */
export async function untilEnding(turn: Turn | null): Promise<string> {
  if (turn === null) return new Promise(() => {});
  await aborted(turn.ending);
  return String(turn.ending.reason);
}
