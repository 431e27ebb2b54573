// `doozer access change`: replaces a client's permissions and keeps its secrets.
import { decodeText, utf8 } from '../../base/index.ts';
import { accessFolder } from '../../core/paths/index.ts';
import { formatAccess, parseAccess, type SecretHash } from '../../protocol/index.ts';
import { Complaint } from '../complaint.ts';
import type { VerbContext } from '../verb.ts';
import { namedClients, rightsText } from './clients.ts';
import { nameGiven, noteLocalFiles, rightsGiven } from './given.ts';
import { changedConcurrently, unknownClient } from './renew.ts';

export async function change(context: VerbContext, text: string): Promise<void> {
  const name = nameGiven(text);
  const rights = rightsGiven(context, name);
  const client = await context.connect();
  const path = `${accessFolder}/${name}`;
  const file = await client.get(path);
  if (file === null) {
    const names = (await namedClients(client)).map((other) => other.name);
    throw unknownClient(name, names);
  }
  const before = parseAccess(file.body);
  const secrets = before?.secrets ?? recoverSecrets(file.body);
  if (secrets === null) {
    throw new Complaint(
      `Error: cannot read the secrets in ${path}; run "doozer access remove ${name}", then add the client again`,
    );
  }
  const { put, when } = await import('../../client/connect/index.ts');
  const { succeeded } = await client.transact({
    compares: [when.changed(path, '=', file.revision)],
    ifTrue: [put(path, formatAccess({ ...rights, secrets }))],
  });
  if (!succeeded) throw changedConcurrently(name);
  await context.print(`${name} ${rightsText(rights)}\n`, { name, ...rights });
  context.note(
    before === null
      ? `${path} was invalid and has been repaired; the client's secret works again`
      : `previous permissions: ${rightsText(before)}`,
  );
  noteLocalFiles(context);
}

/** Extracts the secrets from a file that a manual edit made invalid, so that the client keeps its secret. */
function recoverSecrets(body: Uint8Array): readonly SecretHash[] | null {
  const text = decodeText(body) ?? '';
  const key = text.indexOf('"secrets"');
  const start = text.indexOf('[', key);
  const end = text.indexOf(']', start);
  if (key < 0 || start < 0 || end < 0) return null;
  const list = text.slice(start, end + 1).replaceAll(/,(?=\s*[\]}])/g, '');
  return parseAccess(utf8(`{"read":[],"write":[],"secrets":${list}}`))?.secrets ?? null;
}
