import { accessDirectory, seenDirectory } from '../../../core/paths/index.ts';
import { listNamedClients, readEtcdAuth } from '../../../operations/access.ts';
import { formatAccess, parseAccess } from '../../../protocol/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import type { CommandContext } from '../subcommand.ts';
import {
  parseClientName,
  parsePermissions,
  takeAccountArgument,
  warnAboutLocalFiles,
} from './arguments.ts';
import { describeSecretUse, prepareSecretPrinter } from './client-uri.ts';
import { clientJson, formatClientTable, formatPermissions } from './clients.ts';
import { chooseCommonNames } from './common-names.ts';
import { formatLimits } from './limit.ts';
import type { AccessContext } from './options.ts';
import { generateSecret, unknownClientError } from './renew.ts';

export async function listAccounts({
  connect,
  isJson,
  printNotice,
  terminal,
}: CommandContext): Promise<number> {
  const { formatEtcdAuthTables, toEtcdAuthJson } = await import('./etcd-users.ts');
  const client = await connect();
  const clients = await listNamedClients(client);
  const auth = await readEtcdAuth(client);
  const tables = formatEtcdAuthTables(auth);
  if (tables.length > 0 && auth.tokenKey === null)
    printNotice('etcd users cannot log in until "etcdctl auth enable" is run');
  if (clients.length > 0) tables.unshift(formatClientTable(clients, Date.now()));
  if (isJson)
    await terminal.write(
      [...clients.map(clientJson), ...toEtcdAuthJson(auth)].map((one) => jsonLine(one)).join(''),
    );
  else if (tables.length > 0) await terminal.write(tables.join('\n'));
  else printNotice(`no accounts have been added; see "doozer help access"`);
  for (const { name, permissions, limits, secretCount, invalidReason } of clients) {
    if (limits !== null) printNotice(formatLimits(name, limits));
    if (permissions?.commonNames)
      printNotice(`${name} has the common names ${JSON.stringify(permissions.commonNames)}`);
    if (secretCount > 1) {
      printNotice(
        `${name} also has an old secret; "doozer status" shows which clients use it and what to do next`,
      );
    }
    if (invalidReason !== null) {
      printNotice(
        `${name} has no permissions because ${accessDirectory}/${name} is invalid: ${invalidReason}; repair it with "doozer access change"`,
      );
    }
  }
  return status.done;
}

export async function addAccount(context: AccessContext, args: readonly string[]): Promise<void> {
  const name = parseClientName(takeAccountArgument(args, 'add'));
  const { read, write } = parsePermissions(context, name);
  const { secret, hash } = generateSecret(name);
  const file = `${accessDirectory}/${name}`;
  const printSecret = await prepareSecretPrinter(context);
  const client = await context.connect();
  const others = await listNamedClients(client);
  const { del, get, put, when } = await import('../../../client/connect/index.ts');
  const decision = await client.transact({
    compares: [when.absent(file)],
    // Any last-seen record belongs to an earlier account with this name.
    ifTrue: [
      put(
        file,
        formatAccess({ read, write, secrets: [hash], ...chooseCommonNames(context, name, others) }),
      ),
      del(`${seenDirectory}/${name}`),
    ],
    ifFalse: [get(file)],
  });
  if (!decision.succeeded) {
    const permissions = parseAccess(decision.results[0]?.body ?? new Uint8Array(0));
    const what = permissions === null ? '' : `, and ${formatPermissions(permissions)}`;
    throw new CliError(
      `Error: ${name} already exists${what}; choose another name, or use "doozer access change ${name}"`,
      status.mismatch,
    );
  }
  const { printNotice } = context;
  await printSecret({ name, read, write, secret });
  printNotice(`${name} ${formatPermissions({ read, write })}`);
  warnAboutLocalFiles(context);
  if (others.length === 0) {
    printNotice(
      'this is the first account, so clients without a secret no longer have access, if they had any',
    );
  }
  printNotice(describeSecretUse(context));
}

export async function removeAccount(
  context: CommandContext,
  [text = '']: readonly string[],
): Promise<void> {
  const client = await context.connect();
  const names = (await listNamedClients(client)).map(({ name }) => name);
  // A manually written file may have an invalid name.
  const name = names.includes(text) ? text : parseClientName(text);
  const { del, when } = await import('../../../client/connect/index.ts');
  const file = `${accessDirectory}/${name}`;
  const { succeeded } = await client.transact({
    compares: [when.exists(file)],
    ifTrue: [del(file), del(`${seenDirectory}/${name}`)],
  });
  if (!succeeded) throw unknownClientError(name, names);
  await context.print(`${name} is removed and no longer has access\n`, { removed: name });
  await (await import('./evict.ts')).reportRemainingLeases(context, name);
  if (names.length === 1) {
    context.printNotice(
      'this was the last account, so clients without a secret regain the access that the nodes allow them, if any',
    );
  }
}
