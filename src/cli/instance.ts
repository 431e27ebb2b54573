import { limits, shown } from '../base/index.ts';
import { checkedInstance } from '../client/index.ts';
import { nameLike } from '../core/services/index.ts';
import { Complaint } from './complaint.ts';
import { allGiven, lastGiven } from './go-flags.ts';
import { checkedLength } from './hold.ts';
import type { VerbContext } from './verb.ts';

/** Runs `work`, and reports its TypeError or RangeError as a command-line error. */
export async function complaining<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof TypeError || error instanceof RangeError)) throw error;
    throw new Complaint(`Error: ${error.message}`);
  }
}

/** Builds a service instance from the flags. @throws TypeError, CliError */
export function instanceOf(
  { flags, lengthMs }: VerbContext,
  service: string,
  advertised: string,
  ports: readonly string[],
) {
  const instance = {
    id: lastGiven(flags, 'id') ?? nameLike(advertised),
    lengthMs: checkedLength(lengthMs ?? limits.serviceLengthMs),
    tags: allGiven(flags, 'tag'),
    ports: Object.fromEntries(pairs('port', ports).map(([name, text]) => [name, portIn(text)])),
    meta: Object.fromEntries(pairs('meta', allGiven(flags, 'meta'))),
  };
  // Validate locally, since the cluster may be unreachable. The address is a placeholder, because a
  // host name is not resolved yet.
  checkedInstance(service, { ...instance, address: '127.0.0.1:1' });
  return instance;
}

const pairs = (flag: string, given: readonly string[]): (readonly [string, string])[] =>
  given.map((text) => {
    const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
    if (name !== undefined && value !== undefined) return [name, value];
    throw new TypeError(`-${flag} expects NAME=VALUE, not ${JSON.stringify(shown(text))}`);
  });

function portIn(text: string): number {
  const port = /^[0-9]{1,5}$/.test(text) ? Number(text) : 0;
  if (port > 0 && port <= 65_535) return port;
  throw new TypeError(`invalid port ${JSON.stringify(shown(text))}: expected 1 to 65535`);
}
