import { textOf } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { parseInstance, serviceFolder } from '../../core/services/index.ts';
import type { VerbContext } from '../verb.ts';

/** The lock under which one of several machines runs NAME. */
export const lockOf = (name: string): string => `/run/${name}/lock`;

/** What the cluster knows of a run. */
export type Others = {
  /** Who has the lock of a program that runs once, as "HOST PROCESS", and then who stands by. */
  readonly queue: readonly string[];
  readonly instances: readonly {
    readonly id: string;
    readonly address: string;
    readonly state: string;
    readonly reason: string;
  }[];
};

/** Somebody waits for the screen. */
const openTimeoutMs = 1500;

/** A client for a question or two. @throws ClusterError. */
export async function quickly<T>(
  { connectOptions }: VerbContext,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const { connect } = await import('../../client/connect/index.ts');
  const client = await connect({ ...(await connectOptions()), openTimeoutMs });
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

export async function othersOf(client: Client, name: string): Promise<Others> {
  const queue: string[] = [];
  for await (const { body } of client.walk(`${lockOf(name)}/*`)) queue.push(textOf(body));
  const instances: Others['instances'][number][] = [];
  for await (const { body, path } of client.walk(`${serviceFolder(name)}/*`)) {
    const instance = parseInstance(body);
    if (path.endsWith('.weight') || typeof instance === 'string') continue;
    const { address, reason, state } = instance;
    instances.push({ id: path.slice(path.lastIndexOf('/') + 1), address, state, reason });
  }
  return { queue, instances };
}

export const isEmpty = ({ instances, queue }: Others): boolean =>
  queue.length + instances.length === 0;

/** What there is to say of it, each behind its title. */
export function othersRows({ instances, queue }: Others): readonly (readonly [string, string])[] {
  const [first, ...waiting] = queue.map((who) => who.replace(' ', ', process '));
  const shown = instances.map(
    ({ address, reason, state }) => `${address} ${state}${reason && `: ${reason}`}`,
  );
  return [
    ...(first === undefined ? [] : [['runs on', first] as const]),
    ...(waiting.length === 0 ? [] : [['standing by', waiting.join('; ')] as const]),
    ...(shown.length === 0 ? [] : [['service', shown.join('; ')] as const]),
  ];
}
