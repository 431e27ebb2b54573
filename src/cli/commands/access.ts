import { accessFolder, seenFolder } from '../../core/paths/index.ts';
import { formatAccess, parseAccess } from '../../protocol/index.ts';
import { change } from '../access/change.ts';
import { clientJson, clientTable, namedClients, rightsText } from '../access/clients.ts';
import {
  hasRightsGiven,
  nameGiven,
  noteLocalFiles,
  refuseStray,
  rightsGiven,
} from '../access/given.ts';
import { dropOld, newSecret, renew, unknownClient } from '../access/renew.ts';
import { Complaint, status } from '../complaint.ts';
import { jsonLine } from '../output.ts';
import { forceFlag } from '../shared-flags.ts';
import type { Verb, VerbContext } from '../verb.ts';

const actions: Readonly<Record<string, (context: VerbContext, text: string) => Promise<void>>> = {
  add,
  change,
  remove,
  renew,
  'drop-old': dropOld,
};

export const access: Verb = {
  name: 'access',
  args: ['[action]', '[client...]'],
  hasActions: true,
  usage: '[add|change NAME -read GLOB -write GLOB | remove NAME | renew NAME | drop-old NAME]',
  words: { action: Object.keys(actions) },
  flags: [
    { name: 'read', value: 'glob', text: 'what the client may read; may be repeated' },
    { name: 'write', value: 'glob', text: 'what it may write, and read; may be repeated' },
    forceFlag,
  ],
  summary: 'give clients secrets of their own, with rights',
  help: `Without an action, prints who has a secret of its own, what it may read and write (and so read, too), and when and from
where it was last seen, to within ten minutes. All this needs the read-write secret of the nodes.

  add NAME     makes a secret for a client, and prints it, this once. -read and -write say where, each as often as wanted.
               A path means the file there, or the directory with all that is in it. Nobody gets the right to write /ctl,
               but for /ctl/keys/SPACE: that lets it take keys.
               With the first name, clients without a secret lose the right to read
  change NAME  replaces all of the client's rights with the given -read and -write, and keeps its secret. Also repairs
               a file in /ctl/access that a manual edit made invalid
  remove NAME  takes all rights from it, on open connections too
  renew NAME   makes a new secret for it, and prints it, this once. The old one counts as well, until
  drop-old NAME
               takes it away. Refused while a client still shows it, or none has shown the new one; -force does it all the same

  SECRET=$(doozer access add deploy -read '/**' -write '/config/**')

With -json, for each client {"name", "read", "write", "lastSeen", "address", "oldSecrets", "oldLastSeen"}; of add
{"name", "read", "write", "secret"}; of change {"name", "read", "write"}; of remove {"removed": NAME};
of renew {"name", "secret"}; of drop-old {"name", "dropped"}.`,
  run: async (context, [name, ...words]) => {
    if (name === undefined) return print(context);
    const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
    if (action === undefined) {
      const line = `doozer: unknown action "${name}"; use ${Object.keys(actions).join(', ')}, or none to see who has access`;
      throw new Complaint(line, status.usage);
    }
    const takesRights = action === add || action === change;
    if (takesRights) refuseStray(words);
    else if (hasRightsGiven(context)) {
      const line = `doozer: access ${name} takes no -read or -write; use: doozer access change NAME -read GLOB -write GLOB`;
      throw new Complaint(line, status.usage);
    }
    const [text] = words;
    if (text !== undefined && words.length === 1) {
      await action(context, text);
      return status.done;
    }
    const use = `doozer access ${name} NAME${takesRights ? ' -read GLOB -write GLOB' : ''}`;
    throw new Complaint(`doozer: wrong number of arguments; use: ${use}`, status.usage);
  },
};

async function print({ connect, isJson, note, terminal }: VerbContext): Promise<number> {
  const clients = await namedClients(await connect());
  if (isJson) await terminal.write(clients.map((one) => jsonLine(clientJson(one))).join(''));
  else if (clients.length > 0) await terminal.write(clientTable(clients, Date.now()));
  else note(`no client has a secret of its own; "doozer help access" tells how to add one`);
  for (const { name, secrets, trouble } of clients) {
    if (secrets > 1) {
      note(
        `${name} has an old secret, too; "doozer status" tells who shows it, and what to do next`,
      );
    }
    if (trouble !== null) {
      note(
        `${name} has no right: ${accessFolder}/${name} cannot be read: ${trouble}; repair it with "doozer access change"`,
      );
    }
  }
  return status.done;
}

async function add(context: VerbContext, text: string): Promise<void> {
  const name = nameGiven(text);
  const { read, write } = rightsGiven(context, name);
  const { secret, hash } = newSecret(name);
  const file = `${accessFolder}/${name}`;
  const client = await context.connect();
  const others = await namedClients(client);
  const { del, get, put, when } = await import('../../client/connect/index.ts');
  const decision = await client.transact({
    compares: [when.absent(file)],
    // Any last-seen record belongs to an earlier client with this name.
    ifTrue: [
      put(file, formatAccess({ read, write, secrets: [hash] })),
      del(`${seenFolder}/${name}`),
    ],
    ifFalse: [get(file)],
  });
  if (!decision.succeeded) {
    const rights = parseAccess(decision.results[0]?.body ?? new Uint8Array(0));
    const what = rights === null ? '' : `, and ${rightsText(rights)}`;
    throw new Complaint(
      `Error: ${name} is there already${what}: take another name, or use "doozer access change ${name}"`,
      status.mismatch,
    );
  }
  const { note } = context;
  await context.print(`${secret}\n`, { name, read, write, secret });
  note(`${name} ${rightsText({ read, write })}`);
  noteLocalFiles(context);
  if (others.length === 0) {
    note('it is the first with a secret of its own: clients that show none have no right any more');
  }
  note('its secret is not shown again; clients give it as sk= in the URI');
}

async function remove(context: VerbContext, text: string): Promise<void> {
  const client = await context.connect();
  const names = (await namedClients(client)).map(({ name }) => name);
  // A manually written file may have an invalid name.
  const name = names.includes(text) ? text : nameGiven(text);
  const { del, when } = await import('../../client/connect/index.ts');
  const file = `${accessFolder}/${name}`;
  const { succeeded } = await client.transact({
    compares: [when.exists(file)],
    ifTrue: [del(file), del(`${seenFolder}/${name}`)],
  });
  if (!succeeded) throw unknownClient(name, names);
  await context.print(`${name} has no right any more\n`, { removed: name });
  if (names.length === 1) {
    context.note(
      'it was the last with a secret of its own: clients that show none may read again, unless DOOZER_ROSECRET is set',
    );
  }
}
