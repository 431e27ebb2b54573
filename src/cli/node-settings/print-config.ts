import { limits } from '../../base/index.ts';
import { maskSecretsInMessage } from '../../core/secrets/index.ts';
import type { DaemonOptions } from '../../server/daemon/index.ts';
import { type SettingSpec, settingSpecs } from './names.ts';
import { backupOffName, type Settings } from './setting.ts';

const valueWidth = 40;

/** Describes the defaults that the node determines when it starts. */
const automatic: Readonly<Record<string, string>> = {
  advertise: '(derived from listen)',
  history: `(${limits.historyRevisions} revisions, a day of events)`,
  'disk-quota': '(derived from the disk)',
  'max-connections': '(derived from the memory)',
  'clients-per-ip': '(max-connections)',
  quota: '(derived from the memory)',
};

/** Returns the output of `--print-config`: a line for each option, with its value and source. */
export function formatSettings(settings: Settings, options: DaemonOptions): string {
  const computed: Readonly<Record<string, string | undefined>> = {
    listen: options.listen,
    'data-dir': options.dataDirectory ?? 'none',
    web: options.web === 'default' ? '(first free port from 8000)' : (options.web ?? 'false'),
    'web-edit': String(options.webEdit === true),
    etcd: options.etcd,
    backup: options.isBackupOff ? 'none' : undefined,
    join: options.attach.join() || undefined,
    seed: options.seeds?.join(),
    'hand-over-slot': String(options.handsOverSlot === true),
    insecure: String(options.isInsecure === true),
    'anonymous-read': String(options.secrets.allowsAnonymousReads === true),
    replica: String(options.isReplica === true),
    'tls-client-auth': String(options.tls?.clientsCertified === true),
    'log-level': options.logLevel,
    // The whole URI is masked, because its secret can be spelt in several ways.
    'boot-uri': options.bootUri === null ? '(not set)' : '***',
  };
  const formatValue = ({ shownDefault, isList, name, secret }: SettingSpec): string => {
    const values = settings.get(name)?.values;
    const given = secret ? values && '***' : isList ? values?.join() : values?.at(-1);
    return computed[name] ?? (given || automatic[name] || shownDefault || '(not set)');
  };
  // A secret has one line, whose source is its file setting if that was used.
  const shown = settingSpecs.filter(({ name }) => !name.endsWith('-file'));
  const rows = shown.map((spec) => {
    const isOff = spec.name === 'backup' && options.isBackupOff;
    const setting = settings.get(isOff ? backupOffName : spec.name);
    return [
      spec.name,
      formatValue(spec),
      setting?.fileAndLine ?? setting?.name ?? 'default',
    ] as const;
  });
  const nameWidth = Math.max(...rows.map(([name]) => name.length));
  return [['OPTION', 'VALUE', 'SOURCE'] as const, ...rows]
    .map(
      ([name, value, source]) =>
        `${name.padEnd(nameWidth)}  ${maskSecretsInMessage(value).padEnd(valueWidth)}  ${source}\n`,
    )
    .join('');
}
