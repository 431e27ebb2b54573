import { limits, truncateForMessage } from '../../../base/index.ts';
import { validateInstance } from '../../../client/index.ts';
import { toServiceName } from '../../../core/services/index.ts';
import { listReachableAddresses } from '../../../io/system/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { validateLeaseLength } from '../lock/hold.ts';
import type { CommandContext } from '../subcommand.ts';

/** Runs `work`, and reports its TypeError or RangeError as a command-line error. */
export async function withUsageErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof TypeError || error instanceof RangeError)) throw error;
    throw new CliError(`Error: ${error.message}`);
  }
}

type InstanceOptions = {
  readonly id?: string;
  readonly tag: readonly string[];
  readonly meta: readonly string[];
};

/** Builds a service instance from the options. @throws TypeError, CliError */
export function parseInstanceOptions(
  { options, leaseLengthMs }: CommandContext<InstanceOptions>,
  service: string,
  advertised: string,
  ports: readonly string[],
) {
  const instance = {
    id: options.id ?? toServiceName(listReachableAddresses(advertised)[0]),
    lengthMs: validateLeaseLength(leaseLengthMs ?? limits.serviceLengthMs),
    tags: options.tag,
    ports: Object.fromEntries(
      parsePairs('port', ports).map(([name, text]) => [name, parsePort(text)]),
    ),
    meta: Object.fromEntries(parsePairs('meta', options.meta)),
  };
  // Validate locally, since the cluster may be unreachable. The address is a placeholder, because a
  // host name is not resolved yet.
  validateInstance(service, { ...instance, address: '127.0.0.1:1' });
  return instance;
}

const parsePairs = (flag: string, given: readonly string[]): (readonly [string, string])[] =>
  given.map((text) => {
    const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
    if (name !== undefined && value !== undefined) return [name, value];
    throw new TypeError(
      `--${flag} expects NAME=VALUE, not ${JSON.stringify(truncateForMessage(text))}`,
    );
  });

function parsePort(text: string): number {
  const port = /^[0-9]{1,5}$/.test(text) ? Number(text) : 0;
  if (port > 0 && port <= 65_535) return port;
  throw new TypeError(
    `invalid port ${JSON.stringify(truncateForMessage(text))}: expected 1 to 65535`,
  );
}
