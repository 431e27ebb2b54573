import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { parseLeaseLength } from '../arguments/durations.ts';
import { lastGiven, spellFlag } from '../arguments/flags.ts';
import { parseLeaseId } from '../arguments/numbers.ts';
import { type LeaseContext, leaseFlags } from '../leases/flags.ts';
import { listLeases } from '../leases/list.ts';
import { revokeOne, revokeSelected } from '../leases/revoke.ts';
import { CliError, status } from '../output/cli-error.ts';
import { statusOfSignal } from '../process/child.ts';
import type { TerminatingSignal } from '../process/signals.ts';
import { type CommandContext, defineCommand, type Subcommand } from '../subcommand.ts';

/**
 * The number of keep-alives sent per lease length, so that the lease survives two late ones in a
 * row.
 */
const keepAlivesPerLength = 3;
/** The delay before retrying a keep-alive that failed. */
const retryDelayMs = 200;

type LeaseAction = Subcommand<unknown, LeaseContext>['run'];

const actions: Readonly<Record<string, LeaseAction>> = {
  grant: async ({ connect, print }, [, word = '']) => {
    const lengthMs = parseLeaseLength(word, 'the length');
    const client = await connect();
    const { id } = await client.grant(lengthMs, { keep: false });
    await print(`${id}\n`, { lease: id, lengthMs });
  },
  keep: (context, [, word = '']) => keepAlive(context, parseLeaseArgument(word)),
  list: listLeases,
  revoke: (context, [, word]) =>
    word === undefined ? revokeSelected(context) : revokeOne(context, parseLeaseArgument(word)),
  show: async ({ connect, print }, [, word = '']) => {
    const id = parseLeaseArgument(word);
    const client = await connect();
    const report = await client.lease(id);
    if (report === null) throw noSuchLease(id);
    const { leftMs, lengthMs, paths } = report;
    const lines = [`length ${lengthMs}ms`, `left ${Math.floor(leftMs)}ms`, ...paths];
    const json = { lease: id, lengthMs, leftMs: Math.floor(leftMs), paths };
    await print(lines.map((line) => `${line}\n`).join(''), json);
  },
};

/** The names that etcdctl has for the same actions. */
const etcdActions: ReadonlyMap<string, string> = new Map([
  ['keep-alive', 'keep'],
  ['timetolive', 'show'],
]);

const usage = 'grant <length> | keep <id> | list | revoke [id] | show <id>';

export const lease = defineCommand({
  name: 'lease',
  argumentNames: ['act', '[word]'],
  choicesByArgument: { act: Object.keys(actions) },
  usage,
  flags: leaseFlags,
  summary: 'grant, keep alive, list, revoke or show leases',
  help: `Files that were written with a lease (with put --lease, or in a transaction) are deleted when the lease ends,
either because it was revoked or because no keep-alive arrived within its length.

  grant <length>  grants a lease that expires <length> (1s to 24h) after its last keep-alive, and prints its id
  keep <id>       sends keep-alives until interrupted, then lets the lease expire; exit status 1 if the lease
                  ends first
  list            lists the leases and sessions that you may see, oldest first, and then counts them per client
  revoke <id>     ends the lease and deletes its files
  revoke          ends all leases that match every given option, after asking for confirmation
  show <id>       prints the length, the remaining time and the paths of the lease's files, one per line

A <length> without a unit is in seconds. In a list:

  KIND   lease; session, which a library client opens in order to write; or etcd, followed by the id that etcdctl uses
  OWNER  the secret that the client used: operator, or a name from "doozer access"; * for a lease imported from etcd
  FROM   the client's address; "doozer clients ADDRESS" lists the programs there
  EMPTY  the number of leases without files

The exit status is 1 if the lease does not exist. With --json, grant prints {"lease": ID, "lengthMs": MS}, and show adds
"leftMs" and "paths". Each line of list is {"id", "kind", "owner", "address", "lengthMs", "leftMs", "files", "firstPath",
"etcdId"}, or with --summary {"count", "kind", "owner", "address", "empty", "usualLengthMs", "usualLengthCount",
"examplePath"}. revoke without an id prints {"revoked": COUNT}.

  id=$(doozer lease grant 30s)
  doozer put /workers/a 10.0.0.1 --lease $id
  doozer lease keep $id
  doozer lease list --summary
  doozer lease revoke --from 10.0.0.7 --empty`,
  run: async (context, words) => {
    const [given = ''] = words;
    const act = etcdActions.get(given) ?? given;
    const run = Object.hasOwn(actions, act) ? actions[act] : undefined;
    if (run === undefined) {
      throw new CliError(
        `doozer: unknown lease action "${act}"; use grant, keep, list, revoke or show`,
        status.usage,
      );
    }
    const hasWord = words.length > 1;
    if (act !== 'revoke' && hasWord === (act === 'list')) {
      const use = `doozer lease [options] ${usage}`;
      throw new CliError(`doozer: wrong number of arguments; use: ${use}`, status.usage);
    }
    for (const { name } of hasWord ? leaseFlags : []) {
      if (lastGiven(context.flags, name) === null) continue;
      throw new CliError(
        `doozer: ${spellFlag(name)} does not apply to lease ${act} with an argument; remove one of them`,
        status.usage,
      );
    }
    return run(context, words);
  },
});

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
  if (id !== null) return id;
  throw new CliError(`Error: invalid lease "${text}": expected a positive integer`);
}

const noSuchLease = (id: number): CliError =>
  new CliError(`Error: lease ${id} does not exist: it has ended or was never granted`, status.not);
