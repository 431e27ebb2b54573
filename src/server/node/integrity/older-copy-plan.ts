import type { NodeId, Term } from '../../../base/index.ts';
import type { KnownStarts } from '../../../protocol/index.ts';

/** How a node recovers when its data directory is an outdated copy. */
export type OlderCopyPlan =
  /** The cluster does not need this node, so it leaves and rejoins under a new id. */
  | { readonly kind: 'leave' }
  /**
   * The original node is running elsewhere, so this node takes a new id and does not remove the
   * original.
   */
  | { readonly kind: 'yield' }
  /**
   * The cluster needs this node. It resumes with its data, marked as possibly missing entries that
   * it acknowledged.
   */
  | { readonly kind: 'resume'; readonly term: Term; readonly knownStarts: KnownStarts }
  /**
   * The node waits until these members are reachable. `null` means that there is no other voter, so
   * an operator must decide.
   */
  | { readonly kind: 'wait'; readonly awaitedMembers: readonly NodeId[] | null };
