// What the rows of the group `features` are made of.
import type { Client } from '../../../../src/client/connect/index.ts';

export type Site = {
  readonly client: Client;
  readonly size: number;
  /** A directory for this measurement alone. */
  readonly own: string;
  readonly doozer: (line: string) => Promise<string>;
  readonly http: (method: string, path: string, body?: string) => Promise<void>;
};
export type Work = (site: Site) => Promise<unknown>;
/** The preparations are not measured. */
export type Row = {
  readonly feature: Work;
  readonly plain: Work;
  readonly prepare?: Work;
  readonly preparePlain?: Work;
};

const lanes = 16;

export async function repeat(count: number, work: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const run = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: lanes }, run));
}

/** Makes `size` calls, each with a path of its own. */
export const each =
  (call: (site: Site, path: string) => Promise<unknown>): Work =>
  (site) =>
    repeat(site.size, (i) => call(site, `${site.own}/${i}`));
export const command =
  (line: string): Work =>
  ({ doozer, own }) =>
    doozer(line.replaceAll('OWN', own));

export const set = each(({ client }, path) => client.set(path, 'value'));
export const httpPut = each(({ http }, path) => http('PUT', `/v1/tree${path}`, 'value'));
