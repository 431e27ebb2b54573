import type { NodeId, Term } from '../../base/index.ts';
import type { KnownStarts } from '../../protocol/index.ts';

/** What a node whose folder is an older copy is to do. */
export type OlderCopyPlan =
  /** The others can go on without it: it leaves, and comes back under a new id. */
  | { readonly kind: 'leave' }
  /** The node whose folder was copied runs elsewhere: this one takes a new id and leaves that one alone. */
  | { readonly kind: 'yield' }
  /** They cannot. It goes on with what it has, as one that may have promised more than it can show. */
  | { readonly kind: 'resume'; readonly term: Term; readonly known: KnownStarts }
  /** Until these can be asked. `null`: nobody else votes, and only an operator can decide. */
  | { readonly kind: 'wait'; readonly for: readonly NodeId[] | null };
