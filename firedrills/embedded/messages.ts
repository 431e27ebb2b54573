/** A message from the drill to a program. `block` makes it block its event loop for `ms`. */
export type ToProgram =
  | { readonly kind: 'block'; readonly ms: number }
  | { readonly kind: 'tell' }
  | { readonly kind: 'stop' };

/** The results of a program's requests since the previous report. */
export type ProgramStats = {
  readonly done: number;
  /** The error codes of the failed requests. */
  readonly failed: readonly string[];
  readonly longestMs: number;
  readonly isLeaseLost: boolean;
};

export type FromProgram =
  | { readonly kind: 'ready'; readonly id: string }
  | { readonly kind: 'blocked' }
  | { readonly kind: 'seen'; readonly seen: ProgramStats };
