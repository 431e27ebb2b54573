import type { Glob } from '../../../core/paths/index.ts';
import { coversWeights } from '../../../core/services/index.ts';

/** Tells a page which controls to show. The node still checks every request. */
export type SessionFacts = {
  /** True if the node was started with `--web-edit`. */
  readonly isEditable: boolean;
  /** The name under which the history records this user's writes. Empty if there is none. */
  readonly name: string;
  /** Differs between an account and a later one of the same name. */
  readonly identity: string;
  /** The globs that the user may write, or `null` if access is unrestricted. */
  readonly write: readonly { readonly glob: string; readonly coversWeights: boolean }[] | null;
};

export const toSessionFacts = (
  isEditable: boolean,
  name: string,
  accountCreated: number | null,
  writable: readonly Glob[] | null,
): SessionFacts => ({
  isEditable,
  name,
  identity: accountCreated === null ? name : `${name} ${accountCreated}`,
  write: writable?.map((glob) => ({ glob: glob.text, coversWeights: coversWeights(glob) })) ?? null,
});
