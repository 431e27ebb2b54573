import { status } from '../../kit/output/cli-error.ts';
import type { Action } from '../subcommand.ts';
import { type CheckOptions, parseChecks } from './check-options.ts';
import { parseInstanceOptions, withUsageErrors } from './instance.ts';

type RegisterOptions = CheckOptions & {
  readonly advertise?: string;
  readonly id?: string;
  readonly tag: readonly string[];
  readonly port: readonly string[];
  readonly meta: readonly string[];
};

export const register: Action<RegisterOptions> = async (context, [service = '', address = '']) => {
  const { printNotice, terminal } = context;
  // Imported lazily, like all networking code.
  const registrar = await import('../../../agent/registration/index.ts');
  const plan = await withUsageErrors(async () => {
    const given = context.options.advertise;
    const { advertisedAddress, checkAddress } = registrar.parseInstanceAddresses(address, given);
    const { check } = await parseChecks(context.options, 'tcp', '.');
    const instance = parseInstanceOptions(
      context,
      service,
      advertisedAddress,
      context.options.port,
    );
    return {
      service,
      checkAddress,
      advertisedAddress,
      check,
      instance,
      cluster: { ...(await context.connectOptions()), addHint: context.addHint },
    };
  });
  const stop = new AbortController();
  const releaseSignals = terminal.interceptSignals(() => stop.abort());
  try {
    await withUsageErrors(() =>
      registrar.keepRegistered(
        { ...plan, log: (line) => printNotice(`doozer: ${line}`) },
        stop.signal,
      ),
    );
  } finally {
    releaseSignals();
  }
  return status.done;
};
