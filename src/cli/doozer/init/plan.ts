// Turns the arguments of `doozer init` into the description of a cluster.
import { isIP } from 'node:net';
import { isAbsolute } from 'node:path';
import { limits } from '../../../base/index.ts';
import { isClusterName, parseAdvertisedAddress } from '../../../client/discovery/index.ts';
import {
  getAddressHost,
  getAddressPort,
  isLoopback,
  isWildcard,
  stripHostBrackets,
} from '../../../io/system/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { InitContext } from './options.ts';

export type ClusterPlan = {
  readonly name: string;
  /** Each is HOST:PORT. */
  readonly seeds: readonly string[];
  readonly seedCount: number | null;
  readonly listen: string;
  /** True if `listen` suits only the first seed, as when all nodes share a machine. */
  readonly needsOwnListen: boolean;
  readonly isLoopback: boolean;
  /** Relative to the file. `null` if the nodes may share a machine, and so each needs its own. */
  readonly dataDirectory: string | null;
  /** `null` for no backup. */
  readonly store: string | null;
  readonly isStoreDeferred: boolean;
};

type Options = InitContext['options'];

/** Fewer voters tolerate no failure. */
export const votersMin = 3;

const usageError = (reason: string): CliError => new CliError(`doozer: ${reason}`, status.usage);

/** @throws CliError */
export function parsePlan(name: string, options: Options): ClusterPlan {
  if (!isClusterName(name))
    throw usageError(
      `invalid cluster name "${name}": use letters, digits and characters of ".-_:@+=~,", such as prod`,
    );
  const seeds = parseSeeds(options);
  const seedCount = parseSeedCount(options, seeds);
  const store = parseStore(options);
  const isStoreDeferred = options.deferBackup === true;
  if (store === null && isStoreDeferred) throw usageError('--defer-backup needs a backup store');
  // Nothing else would notice a bucket without its scheme.
  if (store !== null && isStoreDeferred && !store.includes('://') && !isAbsolute(store))
    throw usageError(
      'with --defer-backup, --backup must be s3://BUCKET/PREFIX or an absolute path',
    );
  const listening = chooseListen(seeds);
  const dataDirectory = listening.needsOwnListen ? null : `./${name}.doozer`;
  return { name, seeds, seedCount, ...listening, dataDirectory, store, isStoreDeferred };
}

function parseSeeds(options: Options): string[] {
  const texts = options.seed.flatMap((list) => list.split(','));
  if (texts.length === 0)
    throw usageError('init needs the first servers, as in --seed 10.0.0.1,10.0.0.2,10.0.0.3');
  if (texts.length > limits.votersMax)
    throw usageError(
      `--seed has ${texts.length} addresses, but the maximum is ${limits.votersMax}; further servers join with the same file`,
    );
  const seeds = texts.map(parseSeed);
  const repeated = seeds.find((seed, i) => seeds.indexOf(seed) !== i);
  if (repeated !== undefined) throw usageError(`--seed lists ${repeated} twice; list each once`);
  return seeds;
}

function parseSeed(text: string): string {
  const address = parseAdvertisedAddress(text);
  // The URL parser gives each host one spelling, which is also the one that a node advertises.
  const host = address === null ? '' : new URL(`ws://${address}`).hostname;
  // It also reads 010.0.0.3 as octal, and completes 10.0.2.
  const isMistyped = isIP(host) === 4 && host !== getAddressHost(address ?? '');
  if (address !== null && !isWildcard(host) && !isMistyped && /^[\w.:[\]-]+$/.test(host))
    return `${host}:${getAddressPort(address)}`;
  // A URL may contain a password.
  const shown = text.replace(/.*@/s, '...@');
  throw usageError(
    `invalid seed "${shown}": use the HOST or HOST:PORT at which the other servers reach it`,
  );
}

function parseSeedCount(options: Options, seeds: readonly string[]): number | null {
  const text = options.seedCount;
  if (text === undefined) {
    if (seeds.length >= votersMin) return null;
    throw usageError(
      `--seed has ${seeds.length} of the ${votersMin} servers that a cluster needs to survive a failure; list more, or add --seed-count ${votersMin} if a DNS name stands for several`,
    );
  }
  const count = /^[0-9]+$/.test(text) ? Number(text) : 0;
  if (count < votersMin || count > limits.votersMax)
    throw usageError(
      `invalid value "${text}" for --seed-count: expected a number from ${votersMin} to ${limits.votersMax}`,
    );
  // A single IP address may be that of a load balancer.
  if (seeds.length > 1 && seeds.every((seed) => isIP(stripHostBrackets(getAddressHost(seed)))))
    throw usageError('--seed-count needs a DNS name in --seed; with IP addresses, list them all');
  return count;
}

function chooseListen(
  seeds: readonly string[],
): Pick<ClusterPlan, 'listen' | 'needsOwnListen' | 'isLoopback'> {
  const [first = ''] = seeds;
  const local = seeds.filter((seed) => isLoopback(getAddressHost(seed)));
  if (local.length === seeds.length)
    return { listen: first, needsOwnListen: true, isLoopback: true };
  if (local.length > 0)
    throw usageError(
      `the other servers cannot reach the seed ${local[0]}; use that machine's network address`,
    );
  const port = getAddressPort(first);
  if (seeds.some((seed) => getAddressPort(seed) !== port))
    return { listen: first, needsOwnListen: true, isLoopback: false };
  const wildcard = seeds.some((seed) => seed.startsWith('[')) ? '[::]' : '0.0.0.0';
  return { listen: `${wildcard}:${port}`, needsOwnListen: false, isLoopback: false };
}

/** No message quotes the store, because a URL may contain credentials. */
function parseStore(options: Options): string | null {
  const store = options.backup;
  if (!store)
    throw usageError(
      'init needs --backup with s3://BUCKET/PREFIX or a directory that all servers mount; to do without a backup, pass --backup none',
    );
  if (/^(false|no|off|none)$/i.test(store)) return null;
  if (/[\p{Cc}\p{Zl}\p{Zp}\ufeff]/u.test(store))
    throw usageError('--backup contains a control character; remove it');
  if (/^(?!s3:\/\/|file:\/\/\/)[a-z][a-z0-9+.-]+:/i.test(store))
    throw usageError(
      'invalid --backup: use s3://BUCKET/PREFIX or a directory; credentials and the endpoint come from the environment',
    );
  return store;
}
