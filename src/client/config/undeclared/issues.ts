// Reads the fields that valibot, zod and ArkType add to an issue, which Standard Schema does not define.
import { listIssueKeys, type SchemaIssue } from '../schema.ts';

type LibraryIssue = SchemaIssue & {
  readonly kind?: string;
  readonly type?: string;
  readonly code?: string;
  readonly origin?: string;
  /** The issues of a union's options in valibot, zod 4 and zod 3. */
  readonly issues?: readonly LibraryIssue[];
  readonly errors?: readonly (readonly LibraryIssue[])[];
  readonly unionErrors?: readonly { readonly issues: readonly LibraryIssue[] }[];
};

/** Other libraries do not tell a wrong type from a broken rule, so a search could end at a value that was never stored. */
export const vendorsWithIssueKinds: readonly string[] = ['zod', 'valibot', 'arktype'];

const ruleCodes: ReadonlySet<unknown> = new Set([
  ...['custom', 'too_small', 'too_big', 'not_multiple_of'],
  ...['predicate', 'min', 'max', 'divisor'],
]);

/** Returns a name for the rule that a value of the right type has broken, or `null` for other issues. */
export const findBrokenRule = ({ code, kind, origin, type }: LibraryIssue): string | null =>
  kind === 'validation' || kind === 'transformation' || ruleCodes.has(code)
    ? [code, origin, type].join()
    : null;

/** Returns the issues of all options of a union, with complete paths, or else the issue itself. */
export function listOptionIssues(issue: LibraryIssue): SchemaIssue[] {
  const relative = issue.code === 'invalid_union' ? issue.errors?.flat() : issue.issues;
  const nested =
    issue.unionErrors?.flatMap(({ issues }) => issues) ??
    relative?.map((one) => ({ ...one, path: [...listIssueKeys(issue), ...listIssueKeys(one)] }));
  return nested?.length ? nested.flatMap(listOptionIssues) : [issue];
}
