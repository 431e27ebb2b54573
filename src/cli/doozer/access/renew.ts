// Rotates a client's secret without downtime: both secrets are valid until every process uses the
// new one.
import { createHash, randomBytes } from 'node:crypto';
import { ClusterError, escapeControls, limits } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { accessDirectory, seenDirectory } from '../../../core/paths/index.ts';
import { listNamedClients } from '../../../operations/access.ts';
import {
  type AccessEntry,
  formatAccess,
  formatSeen,
  type LastSeen,
  parseAccess,
  parseSeen,
  parseTimestamp,
  type SecretHash,
} from '../../../protocol/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatElapsed } from '../../kit/output/table.ts';
import type { CommandContext } from '../subcommand.ts';
import { parseClientName } from './arguments.ts';
import { describeSecretUse, prepareSecretPrinter } from './client-uri.ts';
import { closestName } from './clients.ts';
import type { AccessContext } from './options.ts';

/** The size of the random part of a secret, which follows the client's name in hex. */
const secretBytes = 16;

/**
 * Generates a secret that starts with the client's name, and the salted hash that the cluster
 * stores.
 */
export function generateSecret(name: string): {
  readonly secret: string;
  readonly hash: SecretHash;
} {
  const secret = `${name}.${randomBytes(secretBytes).toString('hex')}`;
  const salt = randomBytes(secretBytes).toString('hex');
  const sha256 = createHash('sha256').update(`${salt}${secret}`).digest('hex');
  return { secret, hash: { salt, sha256 } };
}

/** Creates the error for an unknown client, with a suggestion from `names`. */
export function unknownClientError(name: string, names: readonly string[]): CliError {
  const near = closestName(name, names);
  const hint = near === null ? 'none has been added' : `the nearest name is ${near}`;
  return new CliError(`Error: there is no client ${name}; ${hint}`, status.not);
}

export async function renewSecret(
  context: AccessContext,
  [text = '']: readonly string[],
): Promise<void> {
  const client = await context.connect();
  const stored = await readClient(client, text);
  const { name, entry, lastSeen } = stored;
  const { accessSecretsMax: max } = limits;
  if (entry.secrets.length >= max) {
    throw new CliError(
      `Error: ${name} already has the maximum of ${max} secrets; run "doozer access drop-old ${name}" first`,
      status.mismatch,
    );
  }
  const { secret, hash } = generateSecret(name);
  const printSecret = await prepareSecretPrinter(context);
  // Record the last connection as a use of the old secret, because the secret that it used is being
  // replaced.
  const before = lastSeen && { ...lastSeen, old: { at: lastSeen.at, address: lastSeen.address } };
  await writeSecrets(client, stored, [...entry.secrets, hash], before);
  await printSecret({ name, secret });
  context.printNotice(
    `${name} now has two secrets with the same permissions; once all its processes use the new one, run: doozer access drop-old ${name}`,
  );
  context.printNotice(describeSecretUse(context));
}

export async function dropOldSecrets(
  context: CommandContext,
  [text = '']: readonly string[],
): Promise<void> {
  const client = await context.connect();
  const stored = await readClient(client, text);
  const { name, entry, lastSeen } = stored;
  const newest = entry.secrets.slice(-1);
  const dropped = entry.secrets.length - newest.length;
  if (dropped === 0) {
    throw new CliError(
      `Error: ${name} has no old secret; "doozer access renew ${name}" creates a new one`,
      status.not,
    );
  }
  const inUse = lastSeen && describeOldSecretUse(lastSeen);
  if (inUse !== null && !context.lifts('secret-in-use')) {
    const holders = await describeConnections(context, name);
    const use =
      holders === null
        ? `was used ${inUse}; give that client`
        : `was used too recently, and may still be in use by ${holders}; give each of them`;
    throw new CliError(
      `Error: the old secret of ${name} ${use} the new one first, or use --force to revoke it anyway`,
      status.mismatch,
    );
  }
  await writeSecrets(client, stored, newest, lastSeen && { ...lastSeen, old: null });
  await context.print(`the old secret of ${name} is revoked\n`, { name, dropped });
}

/**
 * Describes the last use of the old secret if it was recent or no newer secret was used since.
 * Otherwise returns `null`.
 */
function describeOldSecretUse({ at, old }: LastSeen): string | null {
  if (old === null) return null;
  const agoMs = Date.now() - parseTimestamp(old.at);
  const isLast = old.at === at;
  if (!isLast && agoMs >= limits.lastSeenUpdateMs) return null;
  const since = isLast ? ', and the new one has not been used since' : '';
  return `${formatElapsed(agoMs)} ago from ${old.address}${since}`;
}

const connectionsShownMax = 5;

/**
 * Describes the account's open connections, oldest first, or returns `null` if none is known. The last
 * recorded use may be that of a command that has exited since.
 */
async function describeConnections(context: CommandContext, name: string): Promise<string | null> {
  const { runOnAllNodes } = await import('../clients/connections.ts');
  const { results } = await runOnAllNodes(context, ({ admin }) => admin.connections()).catch(
    (error: unknown) => {
      if (error instanceof ClusterError || error instanceof CliError) return { results: [] };
      throw error;
    },
  );
  const open = results.filter((one) => one.name === name).sort((a, b) => b.openMs - a.openMs);
  const shown = open
    .slice(0, connectionsShownMax)
    .map(
      ({ address, openMs, program }) =>
        `${escapeControls(program) || 'a client'} at ${address} (connected for ${formatElapsed(openMs)})`,
    );
  if (open.length > shown.length)
    shown.push(`${open.length - shown.length} more ("doozer clients")`);
  return shown.join(', ') || null;
}

type StoredClient = {
  readonly name: string;
  readonly revision: number;
  readonly entry: AccessEntry;
  readonly lastSeen: LastSeen | null;
};

/** @throws CliError if the client does not exist or its file is invalid. */
export async function readClient(client: Client, text: string): Promise<StoredClient> {
  const name = parseClientName(text);
  const file = await client.get(`${accessDirectory}/${name}`);
  if (file === null) {
    const names = (await listNamedClients(client)).map((other) => other.name);
    throw unknownClientError(name, names);
  }
  const entry = parseAccess(file.body);
  if (entry === null) {
    throw new CliError(
      `Error: ${accessDirectory}/${name} is invalid; repair it with "doozer access change ${name}"`,
    );
  }
  const seen = await client.get(`${seenDirectory}/${name}`);
  return { name, revision: file.revision, entry, lastSeen: seen && parseSeen(seen.body) };
}

async function writeSecrets(
  client: Client,
  { name, entry, revision }: StoredClient,
  secrets: readonly SecretHash[],
  seen: LastSeen | null,
): Promise<void> {
  const { put, when } = await import('../../../client/connect/index.ts');
  const file = `${accessDirectory}/${name}`;
  const { succeeded } = await client.transact({
    compares: [when.changed(file, '=', revision)],
    ifTrue: [
      put(file, formatAccess({ ...entry, secrets })),
      ...(seen === null ? [] : [put(`${seenDirectory}/${name}`, formatSeen(seen))]),
    ],
  });
  if (!succeeded) throw concurrentChangeError(name);
}

export const concurrentChangeError = (name: string): CliError =>
  new CliError(
    `Error: another command has just changed ${name}: check "doozer access", then retry`,
    status.mismatch,
  );
