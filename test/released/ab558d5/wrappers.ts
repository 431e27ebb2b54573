// A program of 0.6.0 that wraps `getJson` and its schemas. It is only compiled.
import type { Client, Schema } from 'doozer';

declare const client: Client;
declare const port: Schema<number>;

type Options = Parameters<Client['getJson']>[1];

export const options: Options[] = [port, { schema: port, local: true }];
export const findSchema = (given: Options): Schema | undefined => given?.schema;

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
  // @ts-expect-error: the same as an option
  await client.getJson<string>('/port', { schema: port, local: true });
  // @ts-expect-error: this is no schema
  await client.getJson('/port', { schema: 'number' });
  // @ts-expect-error: the option is misspelt
  await client.getJson('/port', { shema: port, local: true });
}
