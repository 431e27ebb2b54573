// The part of Standard Schema (https://standardschema.dev) that the library uses.
import { shareErrorClass } from '../../base/index.ts';
import type { ReadOptions } from '../common/index.ts';

export type SchemaIssue = {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
};

export type SchemaResult<Value> =
  | { readonly value: Value; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** A schema of any library that implements Standard Schema, such as zod, valibot or ArkType. */
export type Schema<Value = unknown> = {
  readonly '~standard': {
    readonly validate: (input: unknown) => SchemaResult<Value> | Promise<SchemaResult<Value>>;
  };
};

/** Stored data that a schema has rejected. */
export class InvalidValueError extends Error {
  override readonly name = 'InvalidValueError';
  readonly code = 'ERR_INVALID_VALUE';
  /** `path` is that of the file or directory. */
  readonly issues: readonly { readonly path: string; readonly message: string }[];

  constructor(issues: InvalidValueError['issues']) {
    const shown = issues.slice(0, 5).map(({ message, path }) => `${path}: ${message}`);
    const more = issues.length > shown.length ? [`and ${issues.length - shown.length} more`] : [];
    super(`Invalid value at ${[...shown, ...more].join('\n  ')}`);
    this.issues = issues;
  }
}
shareErrorClass(InvalidValueError, 'InvalidValueError');

/** Some libraries make their schemas functions. */
export const isSchema = (value: unknown): value is Schema =>
  typeof (value as Partial<Schema> | null | undefined)?.['~standard']?.validate === 'function';

/** A schema, or the options of a read with an optional `schema`. */
type JsonOptions<Value> =
  Schema<Value> | (ReadOptions & { readonly schema?: Schema<Value> | undefined });

export function separateSchema<Value>(first: JsonOptions<Value>): {
  readonly schema: Schema<Value> | null;
  readonly options: ReadOptions | undefined;
} {
  if (isSchema(first)) return { schema: first, options: undefined };
  if (first?.schema === undefined) return { schema: null, options: first };
  const { schema, ...options } = first;
  if (!isSchema(schema))
    throw new TypeError('The option "schema" must be a Standard Schema, as zod and valibot create');
  return { schema, options };
}

export const listIssuePath = ({ path }: SchemaIssue): (string | number)[] =>
  // `Array.from`, because the path may be of a subclass whose `map` has other results.
  Array.from(path ?? [], (part) => {
    const key = typeof part === 'object' ? part.key : part;
    return typeof key === 'number' ? key : String(key);
  });

export const listIssueKeys = (issue: SchemaIssue): string[] => listIssuePath(issue).map(String);
