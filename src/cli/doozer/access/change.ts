// `doozer access change`: replaces a client's permissions and keeps its secrets and limits.
import { decodeText, parseRecord, utf8 } from '../../../base/index.ts';
import { accessDirectory } from '../../../core/paths/index.ts';
import { listNamedClients } from '../../../operations/access.ts';
import {
  type AccountLimits,
  formatAccess,
  parseAccess,
  type SecretHash,
  toAccountLimits,
} from '../../../protocol/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import {
  parseClientName,
  parsePermissions,
  takeAccountArgument,
  warnAboutLocalFiles,
} from './arguments.ts';
import { formatPermissions } from './clients.ts';
import { chooseCommonNames } from './common-names.ts';
import type { AccessContext } from './options.ts';
import { concurrentChangeError, unknownClientError } from './renew.ts';

export async function changeAccess(context: AccessContext, args: readonly string[]): Promise<void> {
  const text = takeAccountArgument(args, 'change');
  const name = parseClientName(text);
  const patterns = parsePermissions(context, name);
  const client = await context.connect();
  const path = `${accessDirectory}/${name}`;
  const file = await client.get(path);
  const clients = await listNamedClients(client);
  if (file === null) {
    const names = clients.map((other) => other.name);
    throw unknownClientError(name, names);
  }
  const permissions = { ...patterns, ...chooseCommonNames(context, name, clients) };
  const before = parseAccess(file.body);
  const secrets = before?.secrets ?? recoverSecrets(file.body);
  if (secrets === null) {
    throw new CliError(
      `Error: cannot read the secrets in ${path}; run "doozer access remove ${name}", then add the account again`,
    );
  }
  const limits = before === null ? recoverLimits(file.body) : before.limits;
  const { put, when } = await import('../../../client/connect/index.ts');
  const { succeeded } = await client.transact({
    compares: [when.changed(path, '=', file.revision)],
    ifTrue: [put(path, formatAccess({ ...permissions, secrets, limits }))],
  });
  if (!succeeded) throw concurrentChangeError(name);
  await context.print(`${name} ${formatPermissions(permissions)}\n`, { name, ...permissions });
  context.printNotice(
    before === null
      ? `${path} was invalid and has been repaired; the client's secret works again`
      : `previous permissions: ${formatPermissions(before)}`,
  );
  warnAboutLocalFiles(context);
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

function recoverLimits(body: Uint8Array): AccountLimits | undefined {
  const [, text = ''] = /"limits"\s*:\s*(\{[^{}]*\})/.exec(decodeText(body) ?? '') ?? [];
  return toAccountLimits(parseRecord(text.replace(/,\s*\}$/, '}')));
}
