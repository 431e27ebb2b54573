// A program of 0.5.0 that wraps the client's methods. It is only compiled.
import type { Client, ReadOptions } from 'doozer';

declare const client: Client;

export const set = client.set.bind(client);
export const setJson = client.setJson.bind(client);
export const getJson = client.getJson.bind(client);

export const forward = <T>(...args: Parameters<Client['getJson']>) => client.getJson<T>(...args);

type ParsedOptions<T> = ReadOptions & { schema: { parse(input: unknown): T } };

export const parse = async <T>(path: string, options: ParsedOptions<T>): Promise<T> =>
  options.schema.parse(await client.getJson(path, options));
export const readNamed = <T>(path: string, options: ReadOptions & { schema?: string }) =>
  client.getJson<T>(path, options);

export interface CachedOptions extends NonNullable<Parameters<Client['getJson']>[1]> {
  maxAgeMs: number;
}

declare function retry<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
): (...args: Args) => Result;
export const port: Promise<number | undefined> = retry(client.getJson)<number>('/port');

export const fake: Pick<Client, 'getJson'> = {
  getJson: async <T>(_path: string, _options?: ReadOptions) => undefined as T | undefined,
};
export const read: <T>(path: string, options?: ReadOptions) => Promise<T | undefined> =
  client.getJson;
