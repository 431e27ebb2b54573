import { readYaml } from '../../core/documents/yaml-syntax/index.ts';
import { type EtcdFlag, findEtcdFlag } from '../node-settings/etcd-flags.ts';
import { badUsageError } from '../node-settings/setting.ts';

/** `flag` is undefined if etcd has no such option. */
export type GivenEntry = {
  readonly flag: EtcdFlag | undefined;
  readonly label: string;
  readonly text: string;
};

/** The prefix that turns a key of each section into a flag. */
const sectionPrefixes = new Map([
  ['client-transport-security', ''],
  ['peer-transport-security', 'peer-'],
  ['socket-options', 'socket-'],
  ['discovery-config', ''],
]);

const irregularKeys = new Map([
  ['allowed-hostname', 'client-cert-allowed-hostname'],
  ['peer-allowed-hostname', 'peer-cert-allowed-hostname'],
  ['peer-allowed-cn', 'peer-cert-allowed-cn'],
  ['experimental-snapshot-catch-up-entries', 'snapshot-catchup-entries'],
]);

const isMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Converts etcd's YAML or JSON file to flags. @throws CliError */
export function parseEtcdConfig(text: string, file: string): GivenEntry[] {
  const toEntry = (name: string, key: string, value: unknown): GivenEntry => {
    const flag = findEtcdFlag(irregularKeys.get(name) ?? name);
    const label = `"${key}" (${file})`;
    const items = [value].flat().filter((item) => item !== null);
    if (flag !== undefined && items.some((item) => typeof item !== 'string'))
      throw badUsageError(`${label} must be a value or a list of values`);
    const joined = items.filter((item) => typeof item === 'string').join();
    // Go reads a number in a file as nanoseconds.
    const unit =
      flag?.name === 'watch-progress-notify-interval' && /^\d+$/.test(joined) ? 'ns' : '';
    return { flag, label, text: joined + unit };
  };
  // Go matches keys without regard to case.
  return Object.entries(parseMapping(text, file)).flatMap(([key, value]) => {
    const prefix = sectionPrefixes.get(key.toLowerCase());
    if (prefix === undefined) return toEntry(key.toLowerCase(), key, value);
    if (value === null) return [];
    if (!isMapping(value)) throw badUsageError(`"${key}" (${file}) must contain keys`);
    return Object.entries(value).map(([inner, item]) => {
      const entry = toEntry(prefix + inner.toLowerCase(), `${key}.${inner}`, item);
      if (entry.flag !== undefined || entry.text === '' || prefix === 'socket-') return entry;
      // etcd ignores this common mistake too. The section's CA makes certificates mandatory anyway.
      if (inner.toLowerCase() === 'peer-client-cert-auth') return entry;
      throw badUsageError(`cannot honour ${entry.label}, which may affect security or membership`);
    });
  });
}

function parseMapping(text: string, file: string): Record<string, unknown> {
  const [document, second] = readYaml(text, {
    schema: 'failsafe',
    customTags: ['null'],
    merge: true,
    logLevel: 'error',
  });
  // The parser's message may quote the file, which may contain a password.
  const offset = document?.errors[0]?.pos[0] ?? second?.range[0];
  if (offset !== undefined)
    throw badUsageError(`${file}, line ${text.slice(0, offset).split('\n').length}: invalid YAML`);
  let root: unknown;
  try {
    root = document?.toJS();
  } catch {
    throw badUsageError(`${file}: invalid YAML`);
  }
  if (isMapping(root)) return root;
  throw badUsageError(`${file}: expected lines of the form "key: value"`);
}
