import { spawnSync } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { CannotRun } from '../support/cannot-run.ts';
import { top } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';

const versionCommands = [
  ['kube-apiserver', '--version'],
  ['kube-controller-manager', '--version'],
  ['kubectl', 'version', '--client'],
] as const;
const kubeletCommand = ['kubelet', '--version'] as const;
const installMsMax = 5 * 60_000;

/**
 * Returns a value for `PATH` on which the Kubernetes programs are found. If they are missing or of
 * another release, installs them into `node_modules/.cache`.
 *
 * @throws CannotRun if they cannot be installed.
 */
export function findOrInstallKubernetes(
  reporter: Reporter,
  { release = '1.34', needsKubelet = false } = {},
): string {
  const commands = [...versionCommands, ...(needsKubelet ? [kubeletCommand] : [])];
  const hasPrograms = (PATH: string): boolean =>
    commands.every(([name, ...argv]) => {
      const { status, stdout } = spawnSync(name, argv, {
        encoding: 'utf8',
        env: { ...process.env, PATH },
      });
      return status === 0 && stdout.includes(` v${release}.`);
    });
  const { PATH = '' } = process.env;
  if (hasPrograms(PATH)) return PATH;
  const prefix = join(top, 'node_modules', '.cache', `kubernetes-${release}`);
  const path = `${join(prefix, 'bin')}${delimiter}${PATH}`;
  if (hasPrograms(path)) return path;

  reporter.log(`installing Kubernetes ${release} from conda-forge into ${prefix}`);
  const packages = [`kubernetes-server=${release}`, `kubernetes-client=${release}`];
  if (needsKubelet) packages.push(`kubernetes-node=${release}`);
  const argv = ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', ...packages];
  const { error, stderr } = spawnSync('micromamba', argv, {
    encoding: 'utf8',
    timeout: installMsMax,
  });
  if (hasPrograms(path)) return path;
  const names = commands.map(([name]) => name).join(', ');
  throw new CannotRun(
    `needs ${names} ${release} on PATH, and micromamba could not install them: ${error?.message ?? stderr.trim()}`,
  );
}
