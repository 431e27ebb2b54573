import { accessDirectory, seenDirectory } from '../../core/paths/index.ts';
import { formatAccess, parseAccess } from '../../protocol/index.ts';
import {
  hasPermissionFlags,
  parseClientName,
  parsePermissions,
  rejectStrayArguments,
  warnAboutLocalFiles,
} from '../access/arguments.ts';
import { changeAccess } from '../access/change.ts';
import { describeSecretUse, prepareSecretPrinter, printAuthorities } from '../access/client-uri.ts';
import {
  clientJson,
  formatClientTable,
  formatPermissions,
  listNamedClients,
} from '../access/clients.ts';
import { chooseCommonNames } from '../access/common-names.ts';
import { type AccessContext, accessFlags, limitFlags } from '../access/flags.ts';
import { formatLimits, limitAccount } from '../access/limit.ts';
import {
  dropOldSecrets,
  generateSecret,
  renewSecret,
  unknownClientError,
} from '../access/renew.ts';
import { CliError, status } from '../output/cli-error.ts';
import { jsonLine } from '../output/output.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';

const loadEviction = () => import('../access/evict.ts');

const actions: Readonly<Record<string, (context: AccessContext, text: string) => Promise<void>>> = {
  add,
  change: changeAccess,
  remove,
  renew: renewSecret,
  'drop-old': dropOldSecrets,
  limit: limitAccount,
  evict: async (context, text) => (await loadEviction()).evictAccount(context, text),
};

const actionNames = [...Object.keys(actions), 'ca'];

export const access = defineCommand({
  name: 'access',
  isForOperators: true,
  argumentNames: ['[action]', '[account...]'],
  takesAction: true,
  usage:
    '[add|change NAME --read GLOB --write GLOB | remove NAME | renew NAME | drop-old NAME | limit NAME | evict NAME | ca]',
  choicesByArgument: { action: actionNames },
  flags: accessFlags,
  summary: 'manage accounts, with their secrets and permissions',
  help: `Without an action, lists the accounts, their permissions, and when and from where each was
last seen (to within ten minutes). Write permission implies read permission. All actions but ca need the read-write secret.
The list also has etcd's users and roles, which etcdctl manages.

  add NAME       creates an account and prints its secret, only this once. --read and --write may be repeated.
                 A path covers the file or the whole directory at that path. Write permission in /ctl cannot be
                 granted, except for /ctl/keys/SPACE, which lets the account take keys.
                 Once the first account is added, clients without a secret can no longer read, until the last is removed
  change NAME    replaces the account's permissions with the given --read and --write, and keeps its secret. Also
                 repairs a file in /ctl/access that a manual edit made invalid. --common-name replaces the
                 account's common names, and an empty value removes them
  remove NAME    revokes all permissions of the account and closes its connections. Its leases remain until they expire
  renew NAME     creates a new secret and prints it, only this once. The old secret stays valid until drop-old
  drop-old NAME  revokes the old secret. Without --force, this is rejected while a client still uses the old secret
                 or if none has used the new one since
  limit NAME     sets the account's limits, or prints them if no option is given. "none" removes a limit. Writes
                 above the rate wait; a connection, watch or lease above its limit is refused
  evict NAME     closes the account's connections on all nodes and ends its leases and sessions, also after remove.
                 Exit status 1 if the name is unknown, also to the retained history.
                 Its programs lose their locks, although they may not notice at once
  ca             prints the CA certificates of --address or DOOZER_URI as PEM, for programs such as curl and etcdctl

With --uri, add and renew print a URI with which a program connects and verifies the nodes, without any file.

  DOOZER_URI=$(doozer access add shop --write /shop --uri) node shop.js
  SECRET=$(doozer access add deploy --read '/**' --write '/config/**')

With --json, the list has {"name", "read", "write", "lastSeen", "address", "oldSecrets", "oldLastSeen"} for each account,
{"user", "roles", "hasPassword"} for each etcd user, and {"role", "permissions"} for each role;
add prints {"name", "read", "write", "secret"}; change {"name", "read", "write"}; remove {"removed": NAME};
renew {"name", "secret"}; drop-old {"name", "dropped"}; limit {"name", "limits"};
evict {"name", "connections", "leases", "sessions"}; and ca {"pem"}.
--uri adds "uri". In the list, an account with limits also has "limits".`,
  run: async (context, [name, ...words]) => {
    if (context.flags.uri && name !== 'add' && name !== 'renew')
      throw new CliError(
        'doozer: --uri needs a new secret; use it with "access add" or "access renew"',
        status.usage,
      );
    const limitFlag = limitFlags.find((flag) => context.flags[flag.name] !== null);
    if (limitFlag !== undefined && name !== 'limit')
      throw new CliError(
        `doozer: --${limitFlag.name} sets a limit; use: doozer access limit NAME --${limitFlag.name} N`,
        status.usage,
      );
    if (name === undefined) return print(context);
    if (name === 'ca') {
      if (words.length > 0 || hasPermissionFlags(context))
        throw new CliError('doozer: access ca takes no arguments', status.usage);
      await printAuthorities(context);
      return status.done;
    }
    const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
    if (action === undefined) {
      const line = `doozer: unknown action "${name}"; use ${actionNames.join(', ')}, or omit it to list the accounts`;
      throw new CliError(line, status.usage);
    }
    const takesPermissions = action === add || action === changeAccess;
    if (takesPermissions) rejectStrayArguments(words);
    else if (hasPermissionFlags(context)) {
      const line = `doozer: access ${name} takes no --read or --write; use: doozer access change NAME --read GLOB --write GLOB`;
      throw new CliError(line, status.usage);
    }
    if (!takesPermissions && context.flags['common-name'].length > 0)
      throw new CliError(
        `doozer: access ${name} takes no --common-name; use "doozer access change"`,
        status.usage,
      );
    const [text] = words;
    if (text !== undefined && words.length === 1) {
      await action(context, text);
      return status.done;
    }
    const use = `doozer access ${name} NAME${takesPermissions ? ' --read GLOB --write GLOB' : ''}`;
    throw new CliError(`doozer: wrong number of arguments; use: ${use}`, status.usage);
  },
});

async function print({ connect, isJson, printNotice, terminal }: CommandContext): Promise<number> {
  const { formatEtcdAuthTables, readEtcdAuth, toEtcdAuthJson } = await import(
    '../access/etcd-users.ts'
  );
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

async function add(context: AccessContext, text: string): Promise<void> {
  const name = parseClientName(text);
  const { read, write } = parsePermissions(context, name);
  const { secret, hash } = generateSecret(name);
  const file = `${accessDirectory}/${name}`;
  const printSecret = await prepareSecretPrinter(context);
  const client = await context.connect();
  const others = await listNamedClients(client);
  const { del, get, put, when } = await import('../../client/connect/index.ts');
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

async function remove(context: CommandContext, text: string): Promise<void> {
  const client = await context.connect();
  const names = (await listNamedClients(client)).map(({ name }) => name);
  // A manually written file may have an invalid name.
  const name = names.includes(text) ? text : parseClientName(text);
  const { del, when } = await import('../../client/connect/index.ts');
  const file = `${accessDirectory}/${name}`;
  const { succeeded } = await client.transact({
    compares: [when.exists(file)],
    ifTrue: [del(file), del(`${seenDirectory}/${name}`)],
  });
  if (!succeeded) throw unknownClientError(name, names);
  await context.print(`${name} is removed and no longer has access\n`, { removed: name });
  await (await loadEviction()).reportRemainingLeases(context, name);
  if (names.length === 1) {
    context.printNotice(
      'this was the last account, so clients without a secret can read again, unless DOOZERD_READ_ONLY_SECRET is set',
    );
  }
}
