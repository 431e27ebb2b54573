// The forms of `doozer etcd import` that work with a running etcd.

import {
  abortCutOver,
  ClaimLost,
  CutOverError,
  compare,
  cutOver,
  explain,
  follow,
  GrpcError,
  ImportRejected,
  MirrorError,
  type MirrorHost,
  Sides,
  SnapshotNeeded,
} from '../../../agent/mirror/index.ts';
import { SnapshotFileError } from '../../../protocol/etcd/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { withProgress } from '../../kit/output/progress.ts';
import type { Terminal } from '../../kit/terminal.ts';
import { confirm } from './confirm.ts';
import { readEtcdAccess, usageError } from './etcd-access.ts';
import { connectToMirror } from './mirror-client.ts';
import type { EtcdContext } from './options.ts';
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
    sides = await Sides.open(createHost(context), readEtcdAccess(context, endpoints));
    return await runMode(context, sides, mode, { guards, reloads });
  } catch (error) {
    if (error instanceof CutOverError) {
      const { isInterrupted, ...facts } = error.facts;
      throw new CliError(
        `doozer: ${error.message}`,
        isInterrupted ? status.interrupted : status.failed,
        facts,
      );
    }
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

/** Runs `work` with a signal that Ctrl-C and SIGTERM abort, instead of ending the process. */
export async function withStopSignal<T>(
  terminal: Terminal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const stop = new AbortController();
  const restore = terminal.interceptSignals(() => {
    stop.abort(new CliError('interrupted', status.interrupted));
    // A second signal ends the process, if the cleanup hangs.
    restore();
  });
  try {
    return await work(stop.signal);
  } finally {
    restore();
  }
}

const stopEtcd =
  'stop etcd as soon as its clients have moved: it still serves old data and renews leases';

const createHost = (context: EtcdContext): MirrorHost => ({
  uri: context.uri,
  connect: context.connect,
  connectOptions: context.connectOptions,
  connectToMirror: (target, source) => connectToMirror(context, target, source),
  allowsOpenMirror: context.lifts('open-mirror'),
  notify: context.printNotice,
  withProgress: (work) => withProgress(context.terminal, work),
  confirm: (plan, question) => confirm(context, plan, question),
});

async function runMode(
  { print, terminal }: EtcdContext,
  sides: Sides,
  mode: Exclude<Mode, 'take-over'>,
  following: Record<'guards' | 'reloads', boolean>,
): Promise<number> {
  switch (mode) {
    case 'compare': {
      const { figures, text } = await compare(sides);
      await print(text, figures);
      return figures.differenceCount === 0 ? status.done : status.mismatch;
    }
    case 'follow': {
      const isFenceIntact = await withStopSignal(terminal, (signal) =>
        follow(sides, following, signal),
      );
      return isFenceIntact ? status.done : status.mismatch;
    }
    case 'abort':
      await abortCutOver(sides);
      await print('etcd accepts writes, and doozer does not\n', { aborted: true });
      return status.done;
    case 'cut-over': {
      const { pauseMs, revision } = await withStopSignal(terminal, (signal) =>
        cutOver(sides, signal),
      );
      const pause =
        pauseMs === null
          ? 'an earlier command completed the cut-over'
          : `writes paused for ${pauseMs} ms`;
      await print(`doozer accepts writes after revision ${revision}; ${pause}\n${stopEtcd}\n`, {
        revision,
        pauseMs,
      });
      return status.done;
    }
  }
}
