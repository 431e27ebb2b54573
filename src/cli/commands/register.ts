import { checkFlags, parseChecks } from '../arguments/check-options.ts';
import { parseInstanceFlags, withUsageErrors } from '../arguments/instance.ts';
import {
  advertiseFlag,
  idFlag,
  lengthFlag,
  metaFlag,
  portFlag,
  tagFlag,
} from '../arguments/shared-flags.ts';
import { status } from '../output/cli-error.ts';
import { defineCommand } from '../subcommand.ts';

export const register = defineCommand({
  name: 'register',
  argumentNames: ['service', 'address'],
  flags: [
    { ...lengthFlag, description: 'how long the lease lasts without a keep-alive (default 10s)' },
    ...checkFlags,
    advertiseFlag,
    idFlag,
    tagFlag,
    portFlag,
    metaFlag,
  ],
  summary: 'register a service instance and check its health',
  help: `Registers the server at <address>, HOST:PORT, as an instance of <service>, so that clients can find it by name. A port
alone means this machine. The command stays in the foreground, checks the server every two seconds, and logs changes to
standard error. It keeps running while the cluster is unreachable, and registers again afterwards.

  doozer register --check http:/health web 8080
  doozer register --check http:/health --check-host shop.example shop 8000
  doozer register --check 'cmd:pg_isready -q' --check-interval 10s db 5432
  doozer register --tag blue --port metrics=9090 web 10.0.0.5:8080

After three consecutive failed checks, the instance gets requests only if no other instance is passing. One successful
check restores it. A tcp check passes if it can connect, an HTTP check if the status is from 200 to 399, and a command if
it exits with status 0. The last line of a failed command's output is published as the reason.

SIGTERM or Ctrl-C deregisters the instance immediately, with exit status 0. If this command or its machine dies, the
registration expires after --length.

In a container, use --advertise HOST:PORT to register the port that is published on the host. A host name is resolved
again at each check.`,
  run: async (context, [service = '', address = '']) => {
    const { printNotice, terminal } = context;
    // Imported lazily, like all networking code.
    const registrar = await import('../../agent/registration/index.ts');
    const plan = await withUsageErrors(async () => {
      const given = context.flags.advertise;
      const checkAddress = registrar.parseServiceAddress(address, given !== null);
      const advertisedAddress =
        given === null ? checkAddress : registrar.parseAdvertisedAddress(given, checkAddress);
      const { check } = await parseChecks(context.flags, 'tcp', '.');
      const instance = parseInstanceFlags(context, service, advertisedAddress, context.flags.port);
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
  },
});
