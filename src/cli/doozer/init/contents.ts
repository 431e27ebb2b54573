// Generates the secrets of a new cluster, and the two files that contain them.
import { randomBytes, X509Certificate } from 'node:crypto';
import { quoteForShell } from '../../../base/index.ts';
import { formatUri } from '../../../client/discovery/index.ts';
import { formatInlineAuthorities } from '../../../io/tls/index.ts';
import { createAuthority } from '../../../io/x509/index.ts';
import { type ClusterPlan, votersMin } from './plan.ts';

export type ClusterSecrets = {
  readonly readWrite: string;
  readonly readOnly: string;
  readonly backup: string;
  readonly authority: { readonly cert: string; readonly key: string };
};

const generateSecret = (): string => randomBytes(32).toString('hex');

export const generateSecrets = (name: string): ClusterSecrets => ({
  readWrite: generateSecret(),
  readOnly: generateSecret(),
  backup: generateSecret(),
  authority: createAuthority(name),
});

const quoteForYaml = (text: string): string => `'${text.replaceAll("'", "''")}'`;

const joinLines = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

export function formatServerFile(plan: ClusterPlan, secrets: ClusterSecrets): string {
  const { dataDirectory, seedCount, store } = plan;
  const { cert, key } = secrets.authority;
  return joinLines([
    '# The options of every server of this cluster, for doozerd --config. This file grants full access.',
    `cluster: ${quoteForYaml(plan.name)}`,
    `listen: ${quoteForYaml(plan.listen)}`,
    `seed: [${plan.seeds.map(quoteForYaml).join(', ')}]`,
    ...(seedCount === null ? [] : [`seed-count: ${seedCount}`]),
    ...(dataDirectory === null
      ? []
      : [
          '# Relative to this file. If you move the file, move the directory too.',
          `data-dir: ${quoteForYaml(dataDirectory)}`,
        ]),
    `min-voters: ${votersMin}`,
    `secret: ${quoteForYaml(secrets.readWrite)}`,
    `read-only-secret: ${quoteForYaml(secrets.readOnly)}`,
    ...(store === null
      ? []
      : [
          `backup: ${quoteForYaml(store)}`,
          '# The backup cannot be restored without this key, so keep a copy of this file elsewhere.',
          `backup-secret: ${quoteForYaml(secrets.backup)}`,
        ]),
    '# Each node issues its own certificate from this authority.',
    'tls-authority: |',
    ...`${cert}\n${key}`.split(/\n+/).flatMap((line) => (line === '' ? [] : `  ${line}`)),
  ]);
}

export function formatOperatorFile(plan: ClusterPlan, secrets: ClusterSecrets): string {
  const caFile = formatInlineAuthorities([new X509Certificate(secrets.authority.cert)]);
  const uri = formatUri(plan.seeds, { caFile }, secrets.readWrite);
  return joinLines([
    // After a byte order mark, a shell reads this line as a command, so it must have no quotes.
    `# The variables of an operator of the cluster ${plan.name}. This file grants full access.`,
    '# For an application, run "doozer access add NAME --write GLOB --uri" instead.',
    `export DOOZER_URI=${quoteForShell(uri)}`,
    // Otherwise the shell would retain the key of the cluster that it used before.
    `export DOOZER_BACKUP_SECRET=${quoteForShell(plan.store === null ? '' : secrets.backup)}`,
  ]);
}
