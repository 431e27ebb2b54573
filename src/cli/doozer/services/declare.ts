import type { Command } from 'commander';
import type { Act } from '../subcommand.ts';

export function addServicesCommand(program: Command, act: Act): void {
  program
    .command('services [service] [instance]')
    .summary('print services and their instances')
    .description(`Lists all services, with the unhealthy ones last. With <service>, lists its instances with their address, state and time
in that state.

  passing   receives requests
  failing   fails its checks, and receives requests only while no other instance is passing and no other program has its port
  draining  is shutting down, and receives no new requests
  out       was taken out of rotation with --weight 0
  gone      disappeared without deregistering; for a while it is used if there is no other instance
  ignored   has an invalid file, or the gateway doubts its address; the last column gives the reason

  doozer services --weight 0 web i-7    takes an instance out of rotation until its weight is set back to 100
  doozer services --weight 10 web i-7   gives it a tenth of the normal share; weights range from 0 to 1000

If the cluster does not respond, the command queries the local gateway at --admin and reports the age of its data.
It also reports whether that gateway retains a service that is no longer registered.

With --json, each instance is {"service", "id", "state", "instance", "weight", "sinceMs", "trouble", "gone"}.
Exit status 1 if the service or instance does not exist.`)
    .option(
      '--admin <addr>',
      'the admin address of the gateway to query if the cluster does not respond (default 127.0.0.1:8047)',
    )
    .option(
      '--weight <number>',
      "the instance's share of requests, from 0 (none) to 1000; instances start at 100",
    )
    .action(act(async () => (await import('./services.ts')).services));
}
