// The only caller of a schema's `validate`. It avoids the faults of zod's with asynchronous schemas.
import { guardPromises } from './promise-guard.ts';
import {
  InvalidValueError,
  listIssueKeys,
  type Schema,
  type SchemaIssue,
  type SchemaResult,
} from './schema.ts';

type Issue = SchemaIssue & { readonly received?: unknown };
type Result = { readonly value?: unknown; readonly issues?: readonly Issue[] | null | undefined };
type ZodSchema = {
  readonly '~standard': { readonly vendor?: string };
  readonly safeParseAsync?: (input: unknown) => Promise<{ data?: unknown; error?: Result }>;
};

/** A promise that the schema abandons cannot end the program. @throws what the schema throws. */
export const runSchema = <Value>(
  schema: Schema<Value>,
  input: unknown,
): Promise<SchemaResult<Value>> =>
  guardPromises(() => validate(schema, input)) as Promise<SchemaResult<Value>>;

async function validate(schema: Schema, input: unknown): Promise<Result> {
  const zod = schema as ZodSchema;
  if (zod['~standard'].vendor !== 'zod' || zod.safeParseAsync === undefined)
    return schema['~standard'].validate(input);
  // zod 4 would start with a synchronous run, and abandon its promises. zod 3 needs that run, in which
  // a union stops at its first valid option, but does not await a `preprocess` in it.
  if (!('_zod' in zod)) {
    const result: Result = await schema['~standard'].validate(input);
    if (!result.issues?.some(({ received }) => received === 'promise')) return result;
  }
  const { data, error } = await zod.safeParseAsync(input);
  return { value: data, issues: error?.issues };
}

/** Validates the JSON value of the file at `path`. @throws InvalidValueError. */
export async function validateJson<Value>(
  schema: Schema<Value>,
  path: string,
  json: unknown,
): Promise<Value> {
  const result = await runSchema(schema, json);
  if (!result.issues) return result.value;
  throw new InvalidValueError(
    Array.from(result.issues, (issue) => {
      const field = listIssueKeys(issue).join('.');
      return { path, message: field === '' ? issue.message : `${field}: ${issue.message}` };
    }),
  );
}
