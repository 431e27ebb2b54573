import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, isExpiry } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { parseLeaseLength } from '../../kit/arguments/durations.ts';
import { parseLeaseId } from '../../kit/arguments/numbers.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { statusOfSignal } from '../../kit/process/child.ts';
import type { TerminatingSignal } from '../../kit/process/signals.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import type { LeaseOptions } from './options.ts';
import { revokeOne, revokeSelected } from './revoke.ts';

/**
 * The number of keep-alives sent per lease length, so that the lease survives two late ones in a
 * row.
 */
const keepAlivesPerLength = 3;
/** The delay before retrying a keep-alive that failed. */
const retryDelayMs = 200;

export const grant: Action = async ({ connect, print }, [word = '']) => {
  const lengthMs = parseLeaseLength(word, 'the length');
  const client = await connect();
  const { id } = await client.grant(lengthMs, { keep: false });
  await print(`${id}\n`, { lease: id, lengthMs });
};

export const keep: Action = (context, [word = '']) => keepAlive(context, parseLeaseArgument(word));

export const revoke: Action<LeaseOptions> = (context, [word]) => {
  if (word === undefined) return revokeSelected(context);
  const names = ['owner', 'from', 'kind', 'length', 'empty', 'yes'] as const;
  const stray = names.find((name) => context.options[name] !== undefined);
  if (stray === undefined) return revokeOne(context, parseLeaseArgument(word));
  throw new CliError(
    `doozer: --${stray} does not apply to lease revoke with an argument; remove one of them`,
    status.usage,
  );
};

export const show: Action = async ({ connect, print }, [word = '']) => {
  const id = parseLeaseArgument(word);
  const client = await connect();
  const report = await client.lease(id);
  if (report === null) throw noSuchLease(id);
  const { leftMs, lengthMs, paths } = report;
  const lines = [`length ${lengthMs}ms`, `left ${Math.floor(leftMs)}ms`, ...paths];
  const json = { lease: id, lengthMs, leftMs: Math.floor(leftMs), paths };
  await print(lines.map((line) => `${line}\n`).join(''), json);
};

/** Sends keep-alives until a signal arrives or the lease ends. */
async function keepAlive({ connect, terminal }: CommandContext, id: number): Promise<number> {
  const stop = new AbortController();
  let signalled: TerminatingSignal = 'SIGINT';
  const releaseSignals = terminal.interceptSignals((signal) => {
    signalled = signal;
    stop.abort();
  });
  const { signal } = stop;
  try {
    const client = await connect(signal);
    const report = await client.lease(id, { signal });
    if (report === null) throw noSuchLease(id);
    while (true) {
      const leftMs = await tryRenew(client, id, signal);
      const restMs = leftMs === null ? retryDelayMs : report.lengthMs / keepAlivesPerLength;
      await sleep(restMs, null, { signal });
    }
  } catch (error) {
    if (signal.aborted) return statusOfSignal(signalled);
    throw error;
  } finally {
    releaseSignals();
  }
}

/** Renews the lease and returns its remaining time, or `null` after a transient error. */
async function tryRenew(client: Client, id: number, signal: AbortSignal): Promise<number | null> {
  try {
    const leftMs = await client.renew(id, { signal });
    if (leftMs === null) throw noSuchLease(id);
    return leftMs;
  } catch (error) {
    const isTransient = error instanceof ClusterError && error.retry !== 'never';
    if (signal.aborted || !isTransient) throw error;
    return null;
  }
}

function parseLeaseArgument(text: string): number {
  const id = parseLeaseId(text);
  if (id !== null && isExpiry(id))
    throw new CliError(
      `Error: ${id} is the expiry of a file with a TTL, not a lease; "doozer stat" shows the file's remaining time, "doozer put --ttl" renews it, and "doozer rm" deletes it`,
    );
  if (id !== null) return id;
  throw new CliError(`Error: invalid lease "${text}": expected a positive integer`);
}

const noSuchLease = (id: number): CliError =>
  new CliError(`Error: lease ${id} does not exist: it has ended or was never granted`, status.not);
