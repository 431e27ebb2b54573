// A program of 0.6.0 that wraps `getJson` and its schemas. It is only compiled.
import type { Client, Schema } from 'doozer';

declare const client: Client;
declare const port: Schema<number>;

type Options = Parameters<Client['getJson']>[1];

export const options: Options[] = [port, { schema: port, local: true }];
export const findSchema = (given: Options): Schema | undefined => given?.schema;

type OptionsFor<T> = Parameters<typeof client.getJson<T>>[1];

export const findTyped = (given: OptionsFor<number>): Schema<number> | undefined => given?.schema;
export type SchemaFor<T> = NonNullable<OptionsFor<T>>['schema'];
export interface CachedOptions extends NonNullable<OptionsFor<number>> {
  maxAgeMs: number;
}
export const readPort = async (given: OptionsFor<number>) =>
  (await client.getJson('/port', given))?.toFixed();

// This needs the exact type of `schema`, so `Options` cannot admit a wrapper's own, as in 0.5.0.
export const listIssues = async (given: Options) =>
  (await given?.schema?.['~standard'].validate(1))?.issues?.map((issue) => issue.message);

export const direct: Pick<Client, 'getJson'> = {
  getJson: (path, given) => client.getJson(path, given),
};
export const local: Pick<Client, 'getJson'> = {
  getJson: (path, given) => client.getJson(path, { schema: given?.schema, local: true }),
};

export async function infer(): Promise<void> {
  const stored = { schema: port, local: true };
  (await client.getJson('/port', stored))?.toFixed();
  (await client.getJson.bind(client)('/port', port))?.toFixed();
  // @ts-expect-error: the schema has another type
  await client.getJson<string>('/port', port);
  // @ts-expect-error: the result has the type of the schema
  (await client.getJson('/port', { schema: port }))?.trim();
  await client.getJson('/port', { schema: { '~standard': { validate: (value) => ({ value }) } } });
  await client.getJson<number>('/port', {
    schema: { '~standard': { validate: (input) => ({ value: Number(input) }) } },
  });
  // @ts-expect-error: the option is misspelt
  await client.getJson('/port', { shema: port, local: true });
}
