// The copier's phases, and the pure step between them.
import type { ClusterError } from '../../../base/index.ts';
import type { StoredLogEnd } from '../stored-end.ts';
import type { CopyReport } from '../types.ts';

type Successor = NonNullable<CopyReport['successor']>;

type Phase =
  /** Another member's copier is expected to upload. */
  | { readonly kind: 'standby' }
  /** The stored end is unknown, or not yet compared with the node's log. */
  | { readonly kind: 'verifying' }
  | { readonly kind: 'copying'; readonly end: StoredLogEnd }
  /** The store does not accept the node's epoch. */
  | { readonly kind: 'refused' }
  | { readonly kind: 'superseded'; readonly successor: Successor };

export type CopierState = {
  readonly phase: Phase;
  /** When the store last passed its check, or `null` if that result no longer holds. */
  readonly storeCheckedAtMs: number | null;
  /** The current run of failed rounds. */
  readonly failure: {
    readonly error: ClusterError;
    readonly sinceMs: number;
    readonly count: number;
  } | null;
};

export type CopierEvent =
  | { readonly kind: 'activated' | 'yielded' }
  /** An upload or a comparison has shown that the stored log is this cluster's, and ends at `end`. */
  | { readonly kind: 'endVerified'; readonly end: StoredLogEnd }
  /** The stored log may end elsewhere. */
  | { readonly kind: 'endDoubted' }
  /** The store may have a successor or have been replaced. */
  | { readonly kind: 'storeDoubted' }
  | { readonly kind: 'storeChecked'; readonly atMs: number }
  | { readonly kind: 'epochRefused' }
  | { readonly kind: 'successorFound'; readonly successor: Successor }
  | { readonly kind: 'roundSucceeded' }
  | { readonly kind: 'roundFailed'; readonly error: ClusterError; readonly atMs: number };

const standby: Phase = { kind: 'standby' };
const verifying: Phase = { kind: 'verifying' };

export const initialState: CopierState = { phase: standby, storeCheckedAtMs: null, failure: null };

export const isActive = ({ kind }: Phase): boolean => kind === 'verifying' || kind === 'copying';

const isBarred = ({ kind }: Phase): boolean => kind === 'refused' || kind === 'superseded';

const forgetEnd = (phase: Phase): Phase => (phase.kind === 'copying' ? verifying : phase);

/** Only `endVerified` permits uploads, and only `storeChecked` ends a refusal or a supersession. */
export function step(state: CopierState, event: CopierEvent): CopierState {
  const { failure, phase } = state;
  switch (event.kind) {
    case 'activated':
      return phase.kind === 'standby' ? { ...state, phase: verifying } : state;
    case 'yielded':
      return isActive(phase) ? { ...state, phase: standby } : state;
    case 'endVerified':
      return isActive(phase) ? { ...state, phase: { kind: 'copying', end: event.end } } : state;
    case 'endDoubted':
      return { ...state, phase: forgetEnd(phase) };
    case 'storeDoubted':
      return { ...state, storeCheckedAtMs: null };
    case 'storeChecked':
      return { ...state, phase: isBarred(phase) ? verifying : phase, storeCheckedAtMs: event.atMs };
    case 'epochRefused':
      return { ...state, phase: { kind: 'refused' }, storeCheckedAtMs: null };
    case 'successorFound':
      return {
        ...state,
        phase: { kind: 'superseded', successor: event.successor },
        storeCheckedAtMs: null,
      };
    case 'roundSucceeded':
      return { ...state, failure: null };
    case 'roundFailed': {
      const { count, sinceMs } = failure ?? { count: 0, sinceMs: event.atMs };
      // The last upload may or may not have arrived, and the store may have been replaced.
      return {
        phase: forgetEnd(phase),
        storeCheckedAtMs: null,
        failure: { error: event.error, sinceMs, count: count + 1 },
      };
    }
  }
}
