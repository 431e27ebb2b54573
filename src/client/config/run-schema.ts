// Calls a schema, around the faults of zod's `validate` with asynchronous schemas.
import type { Schema, SchemaIssue } from './schema.ts';

type Issue = SchemaIssue & { readonly received?: unknown };
type Result = { readonly value?: unknown; readonly issues?: readonly Issue[] | null | undefined };
type ZodSchema = {
  readonly '~standard': { readonly vendor?: string };
  readonly safeParseAsync?: (input: unknown) => Promise<{ data?: unknown; error?: Result }>;
};

export async function runSchema(schema: Schema, input: unknown): Promise<Result> {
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
