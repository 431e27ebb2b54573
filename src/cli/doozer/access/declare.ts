import { type Command, Option } from 'commander';
import { formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';
import { collect } from '../value-parsers.ts';

const uriOption = new Option(
  '--uri',
  "print a URI with the voters, the CA's certificate and the new secret, with which a program needs no file",
);

export function addAccessCommand(program: Command, act: Act): void {
  const traits = { isForOperators: true };
  const load = () => import('./access.ts');
  const access = program
    .command('access')
    .summary('manage accounts, with their secrets and permissions')
    .helpCommand(false)
    .description(
      'Manages the accounts, or without a command lists them. All commands but ca and uri need the read-write secret.',
    );

  access
    .command('list', { isDefault: true })
    .summary('list the accounts')
    .description(`Lists the accounts, their permissions, and when and from where each was last seen (to within ten minutes). The list also
has etcd's users and roles, which etcdctl manages.

With --json, the list has {"name", "read", "write", "lastSeen", "address", "oldSecrets", "oldLastSeen"} for each account,
and "limits" if it has any. It has {"user", "roles", "hasPassword"} for each etcd user, and {"role", "permissions"} for
each role.`)
    .action(act(async () => (await load()).listAccounts, traits));

  granting(access.command('add <name>'))
    .summary('create an account and print its secret')
    .description(`Creates an account and prints its secret, only this once. Once the first account is added, clients without a secret can
no longer read, until the last is removed.

Write permission implies read permission. A path covers the file or the whole directory at that path. Write permission in
/ctl cannot be granted, except for /ctl/keys/SPACE, which lets the account take keys.

With --json: {"name", "read", "write", "secret"}, and "uri" with --uri.`)
    .addOption(uriOption)
    .addHelpText(
      'after',
      formatExamples([
        'DOOZER_URI=$(doozer access add shop --write /shop --uri) node shop.js',
        "SECRET=$(doozer access add deploy --read '/**' --write '/config/**')",
      ]),
    )
    .action(act(async () => (await load()).addAccount, traits));

  granting(access.command('change <account>'))
    .summary("replace an account's permissions")
    .description(`Replaces the account's permissions with the given --read and --write, and keeps its secret. Also repairs a file in
/ctl/access that a manual edit made invalid. --common-name replaces the account's common names, and an empty value removes
them. With --json: {"name", "read", "write"}.`)
    .action(act(async () => (await import('./change.ts')).changeAccess, traits));

  access
    .command('remove <account>')
    .summary('remove an account')
    .description(`Revokes all permissions of the account and closes its connections. Its leases remain until they expire.
With --json: {"removed": NAME}.`)
    .action(act(async () => (await load()).removeAccount, traits));

  access
    .command('renew <account>')
    .summary('create a new secret')
    .description(`Creates a new secret and prints it, only this once. The old secret stays valid until "access drop-old".
With --json: {"name", "secret"}, and "uri" with --uri.`)
    .addOption(uriOption)
    .action(act(async () => (await import('./renew.ts')).renewSecret, traits));

  access
    .command('drop-old <account>')
    .summary('revoke the old secret')
    .description(`Revokes the old secret. Without --force, this is rejected while a client still uses the old secret or if none has used the
new one since. With --json: {"name", "dropped"}.`)
    .action(act(async () => (await import('./renew.ts')).dropOldSecrets, traits));

  access
    .command('limit <account>')
    .summary("set or print an account's limits")
    .description(`Sets the account's limits, or prints them if no option is given. "none" removes a limit. Writes above the rate wait; a
connection, watch or lease above its limit is refused. With --json: {"name", "limits"}.`)
    .option('--connections <n>', 'the connections that the account may have on each node')
    .option('--watches <n>', 'the watches and waits that the account may have on each node')
    .option('--leases <n>', 'the leases that the account may have in the cluster')
    .option(
      '--writes-per-second <n>',
      'the writes per second that each node accepts from the account',
    )
    .action(act(async () => (await import('./limit.ts')).limitAccount, traits));

  access
    .command('evict <account>')
    .summary("end an account's connections and leases")
    .description(`Closes the account's connections on all nodes and ends its leases and sessions, also after "access remove". Its programs
lose their locks, although they may not notice at once.

Exit status 1 if the name is unknown, also to the retained history. With --json: {"name", "connections", "leases",
"sessions"}.`)
    .action(act(async () => (await import('./evict.ts')).evictAccount, traits));

  access
    .command('uri <account>')
    .summary("print an account's URI again")
    .description(`Prints a URI with the current voters and the CA's certificate, and changes nothing. It has the account's secret only if the
command connects with that secret, because the cluster stores just a hash. With --json: {"name", "uri"}.`)
    .addHelpText('after', formatExamples(['doozer access uri shop --address "$OLD_SHOP_URI"']))
    .action(act(async () => (await import('./client-uri.ts')).printUri, traits));

  access
    .command('ca')
    .summary('print the CA certificates')
    .description(`Prints the CA certificates of --address or DOOZER_URI as PEM, for programs such as curl and etcdctl.
With --json: {"pem"}.`)
    .action(act(async () => (await import('./client-uri.ts')).printAuthorities, traits));
}

/** The action rejects further arguments itself, because they may come from a pattern that the shell has expanded. */
const granting = (command: Command): Command =>
  command
    .allowExcessArguments()
    .option('--read <glob>', 'a pattern that the account may read; may be repeated', collect, [])
    .option(
      '--write <glob>',
      'a pattern that the account may read and write; may be repeated',
      collect,
      [],
    )
    .option(
      '--common-name <name>',
      'the common name of a certificate that identifies the account in the etcd API; may be repeated',
      collect,
      [],
    );
