// `doozer access limit`: sets or prints the limits of an account.
import { escapeControls, truncateForMessage } from '../../../base/index.ts';
import { accessDirectory } from '../../../core/paths/index.ts';
import {
  type AccountLimitName,
  type AccountLimits,
  accountLimitNames,
  accountLimitOptions,
  formatAccess,
  isAccountLimit,
  toAccountLimits,
} from '../../../protocol/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { AccessContext } from './options.ts';
import { concurrentChangeError, readClient } from './renew.ts';

export function formatLimits(name: string, limits: AccountLimits | undefined): string {
  if (limits === undefined) return `${name} has no limits`;
  const options = accountLimitNames.flatMap((key) =>
    key in limits ? [`--${accountLimitOptions[key]} ${limits[key]}`] : [],
  );
  return `${name} has the limits ${options.join(' ')}`;
}

export async function limitAccount(
  context: AccessContext,
  [text = '']: readonly string[],
): Promise<void> {
  const changes = parseChanges(context);
  const client = await context.connect();
  const { name, entry, revision } = await readClient(client, text);
  const limits = toAccountLimits({ ...entry.limits, ...Object.fromEntries(changes) });
  if (changes.length > 0) {
    const { put, when } = await import('../../../client/connect/index.ts');
    const file = `${accessDirectory}/${name}`;
    const { succeeded } = await client.transact({
      compares: [when.changed(file, '=', revision)],
      ifTrue: [put(file, formatAccess({ ...entry, limits }))],
    });
    if (!succeeded) throw concurrentChangeError(name);
  }
  await context.print(`${formatLimits(name, limits)}\n`, { name, limits: limits ?? {} });
}

/** Returns the limits that the options name, with `null` for those to remove. @throws CliError */
function parseChanges({ options }: AccessContext): [AccountLimitName, number | null][] {
  return accountLimitNames.flatMap((name): [AccountLimitName, number | null][] => {
    const option = accountLimitOptions[name];
    const text = options[name];
    if (text === undefined) return [];
    if (text === 'none') return [[name, null]];
    if (/^[0-9]+$/.test(text) && isAccountLimit(Number(text))) return [[name, Number(text)]];
    throw new CliError(
      `doozer: invalid value "${escapeControls(truncateForMessage(text))}" for --${option}: expected a whole number from 1, or "none" to remove the limit`,
      status.usage,
    );
  });
}
