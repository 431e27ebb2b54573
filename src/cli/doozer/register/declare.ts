import type { Command } from 'commander';
import {
  advertiseOption,
  checkOptions,
  idOption,
  metaOption,
  portOption,
  tagOption,
} from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { parseDurationValue } from '../value-parsers.ts';

export function addRegisterCommand(program: Command, act: Act): void {
  const register = program
    .command('register <service> <address>')
    .summary('register a service instance and check its health')
    .description(`Registers the server at <address>, HOST:PORT, as an instance of <service>, so that clients can find it by name. A port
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
again at each check.`)
    .option(
      '--length <duration>',
      'how long the lease lasts without a keep-alive (default 10s)',
      parseDurationValue,
    )
    .addOption(advertiseOption)
    .addOption(idOption)
    .addOption(tagOption)
    .addOption(portOption)
    .addOption(metaOption)
    .action(act(async () => (await import('./register.ts')).register));
  for (const option of checkOptions) register.addOption(option);
}
