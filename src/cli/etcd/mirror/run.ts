// The forms of `doozer etcd import` that work with a running etcd. Start at `Follower` and `cutOver`.
import { SnapshotFileError } from '../../../protocol/etcd/index.ts';
import { CliError } from '../../output/cli-error.ts';
import { ImportRejected } from '../import-commands.ts';
import type { EtcdContext } from '../options.ts';
import { compare } from './compare.ts';
import { abortCutOver, cutOver } from './cut-over.ts';
import { ClaimLost, explain, GrpcError, MirrorError, SnapshotNeeded } from './errors.ts';
import { follow } from './follow.ts';
import { readEtcdAccess, usageError } from './options.ts';
import { Sides } from './sides.ts';
import { takeOver } from './take-over.ts';

type Mode = 'follow' | 'compare' | 'cut-over' | 'abort' | 'take-over';

const ownErrors = [
  ClaimLost,
  GrpcError,
  ImportRejected,
  MirrorError,
  SnapshotFileError,
  SnapshotNeeded,
];

export async function runMirrorCommand(
  context: EtcdContext,
  modes: readonly Mode[],
  endpoints: string | null,
): Promise<number | undefined> {
  // `--cut-over --abort` is the natural way to cancel a command from the shell's history.
  const [mode = 'abort', other] = modes.filter(
    (it) => it !== 'cut-over' || !modes.includes('abort'),
  );
  if (other !== undefined)
    throw usageError(`--${mode} and --${other} exclude each other; give one`);
  const [guards = false, reloads = false] = (['guard', 'reload'] as const).map((name) => {
    const isOn = context.options[name];
    if (isOn && mode !== 'follow') throw usageError(`--${name} needs --follow`);
    return isOn;
  });
  if (context.options.skipUsers) throw usageError('--skip-users applies only to a file');
  if (context.options.skipHashCheck) throw usageError('--skip-hash-check applies only to a file');
  let sides: Sides | undefined;
  try {
    if (mode === 'take-over') return void (await takeOver(context, endpoints));
    sides = await Sides.open(context, readEtcdAccess(context, endpoints));
    if (mode === 'compare') return await compare(sides);
    if (mode === 'follow') return await follow(sides, { guards, reloads });
    await (mode === 'abort' ? abortCutOver(sides) : cutOver(sides));
    return undefined;
  } catch (error) {
    if (!(error instanceof Error) || !ownErrors.some((type) => error instanceof type)) throw error;
    const isUnreachable =
      error instanceof GrpcError &&
      error.isUnavailable &&
      !/--mirror-endpoints|etcdserver:/.test(error.message);
    const advice = isUnreachable
      ? '; check the endpoints, and for TLS use https with --etcd-cacert, --etcd-cert and --etcd-key'
      : '';
    throw new CliError(`doozer: cannot ${mode.replace('-', ' ')}: ${explain(error)}${advice}`);
  } finally {
    sides?.close();
  }
}
