// Finds the variables that look like settings of `doozerd`, but that it does not read.
import type { Terminal } from '../kit/terminal.ts';
import { nearestSetting, normaliseName, settingSpecs, variableName } from './names.ts';
import { isValidValue, parseSwitch } from './options.ts';
import { badUsageError, type Setting, type Settings } from './setting.ts';

/** The variables that Kubernetes sets for a Service, and Docker for a link. */
export const serviceLink =
  /_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_\w+)?)?)$|^DOOZERD?_(NAME$|(\w+_)?ENV_)/;

/** Docker also sets ALIAS_NAME to /CONTAINER/ALIAS. */
const isInjected = (name: string, value: string): boolean =>
  serviceLink.test(name) || (name.endsWith('_NAME') && value.startsWith('/'));

const settingNames = ['config', ...settingSpecs.map(({ name }) => name)];

const knownVariables: ReadonlySet<string> = new Set([
  ...settingNames.map(variableName),
  ...settingSpecs.flatMap(({ variable }) => variable ?? []),
  // The client reads these.
  ...['DOOZER_BACKUP_SECRET', 'DOOZER_TLSCA', 'DOOZER_TLSCERT', 'DOOZER_TLSKEY'],
]);

/**
 * Rejects a near miss of a setting, and warns about any other `DOOZERD_` variable, which a script
 * may use for itself. With `only`, near misses of other settings count as such variables.
 *
 * @throws CliError
 */
export function checkUnknownVariables(
  settings: Settings,
  { env, printError }: Pick<Terminal, 'env' | 'printError'>,
  only?: readonly string[],
): void {
  for (const [name, value] of Object.entries(env)) {
    const [, d, rest] = /^DOOZER(D?)_(.+)/i.exec(name) ?? [];
    if (!value || rest === undefined || knownVariables.has(name) || isInjected(name, value))
      continue;
    const near = d ? findIntendedSetting(rest) : findSettingWithClientPrefix(rest, settings);
    const option = near?.replace(/-file$/, '') ?? '';
    const isOfCommand = near !== null && only?.includes(option) !== false;
    if (isOfCommand && hasValue(settings.get(option), value)) continue;
    if (isOfCommand && !isUnsafeToGuess(option, value.trim())) {
      // DOOZERD_SECURE=true must not become the secret "true".
      const isSwitchForSecret = option.includes('secret') && parseSwitch(value.trim()) !== null;
      if (!isSwitchForSecret && isValidValue(near, value.trim()))
        throw badUsageError(
          `unknown variable ${name}; rename it to ${variableName(near)}, or unset it`,
        );
      if (unsafeToIgnore.test(option))
        throw badUsageError(
          `unknown variable ${name}; it resembles ${variableName(near)}, but its value is not valid there; correct both, or unset it`,
        );
    }
    if (d) printError(`doozerd: warning: ignoring the unknown variable ${name}`);
  }
}

/** Returns true if this setting would widen access, change the node's role or end its backup. */
const isUnsafeToGuess = (option: string, value: string): boolean =>
  /^(?:replica|insecure|anonymous-read|web-edit|hand-over-slot)$|(?:^|-)allow-|-optional$/.test(
    option,
  ) ||
  /^(?:0\.0\.0\.0|\[?::\]?)?(?::\d+)?$/.test(value) ||
  (option === 'backup' && /^(?:false|no|off|none)$/i.test(value));

/** Without these settings, the node would be less protected than its operator believes. */
const unsafeToIgnore = /secret|tls-|^backup|^data-dir$/;

const findIntendedSetting = (text: string): string | null =>
  nearestSetting(text.replace(/^rw_?(?=secret_?file)/i, '')) ??
  findExactSetting(text.replace(/_(file|path|addr|address|url)$/i, ''));

const findExactSetting = (text: string): string | null =>
  settingNames.find((name) => normaliseName(name) === normaliseName(text)) ?? null;

/** Applications name their own variables with `DOOZER_`, so similarity alone is no evidence. */
function findSettingWithClientPrefix(text: string, settings: Settings): string | null {
  const near = findIntendedSetting(text);
  if (near !== 'secret' && near !== 'secret-file') return findExactSetting(text);
  // Beside the node's secret, it is probably that of a client.
  return settings.has('secret') ? null : near;
}

/** A script may pass its own variable to the flag, as in `--data-dir "$DOOZERD_DATA"`. */
const hasValue = (setting: Setting | undefined, value: string): boolean =>
  (setting?.unresolvedValues ?? setting?.values)?.join() === value;
