import type { Command } from 'commander';
import type { Act } from '../subcommand.ts';
import { formatExamples } from './help-texts.ts';
import { addRunCommand } from './run.ts';
import {
  adminOption,
  advertiseOption,
  checkOptions,
  idOption,
  messageOption,
  metaOption,
  portOption,
  tagOption,
} from './shared-options.ts';
import { collect, parseDurationValue } from './value-parsers.ts';

export function addServiceCommands(program: Command, act: Act): void {
  program.commandsGroup('Run and find services:');

  addRunCommand(program, act);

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
    .action(act(async () => (await import('../commands/register.ts')).register));
  for (const option of checkOptions) register.addOption(option);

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
    .action(act(async () => (await import('../commands/services.ts')).services));

  program
    .command('route [host/path] [service]')
    .summary('route requests for a host and path to a service')
    .description(`Sets the service to which "doozer gateway" forwards requests for a host, or for a path prefix on that host. The longest
prefix wins; "/api" matches /api and /api/x, but not /apix. The host "*.shop.example" matches every name below
shop.example, and "-" matches every host. They get the requests that no more specific route matches.

  doozer route shop.example web            routes the whole host
  doozer route shop.example/api api        routes one path prefix
  doozer route --tag blue shop.example web  uses only instances with the tag
  doozer route --remove shop.example/api    removes a route

Setting a route replaces its tag and options. Changes apply immediately to new requests. On a gateway's own machine,
NAME.localhost and NAME.service.doozer reach the service NAME without a route.

Without arguments, lists all routes, and warns about those without a usable instance: one that is passing and in rotation.
A terminal also shows their number. With --json, each line is {"host", "path", "service", "tag", "usable"}, and has
"sticky", "https", "strip", "close" or "share" if that option is set.`)
    .option('--tag <tag>', 'use only the instances with this tag, such as blue', collect, [])
    .option('--sticky', 'send each client to the same instance, using a cookie')
    .option('--https', 'redirect plain HTTP requests to HTTPS')
    .option('--strip', 'remove the path prefix before forwarding a request')
    .option(
      '--close',
      'never reuse a connection to an instance; for servers that may leave a request body unread',
    )
    .option(
      '--share',
      'reuse a connection for other clients after a request with a body; only for servers that read or discard every body',
    )
    .option('--remove', 'remove the route')
    .addOption(messageOption)
    .action(act(async () => (await import('../commands/route.ts')).route));

  program
    .command('gateway')
    .summary('route HTTP requests and DNS queries to services by name')
    .description(`Tracks the instances of all services, and keeps serving while the cluster is unreachable. It runs until SIGTERM or
SIGINT. You can run any number of gateways.

NAME.localhost and NAME.service.DOMAIN reach the service NAME without a route, by default only for clients on this
machine. In a forwarded request the proxy and every address in its headers must be allowed. A TCP load balancer or NAT
gives all its clients its own address, so never allow that address. If one runs on this machine, use --implicit none.`)
    .option(
      '-l, --listen <addr>',
      'the address to listen on for HTTP, HOST:PORT or :80; may be repeated',
      collect,
      [],
    )
    .option('--tls <addr>', 'the address to listen on for HTTPS; may be repeated', collect, [])
    .option(
      '--tlscert <file>',
      'a certificate for --tls; may be repeated to select by server name (SNI), with the first as the default; may be replaced without a restart',
      collect,
      [],
    )
    .option(
      '--tlskey <file>',
      'the key of each --tlscert, in the same order; may be replaced without a restart',
      collect,
      [],
    )
    .option(
      '--trust <addr>',
      'the address or network of a trusted proxy, whose X-Forwarded headers are passed on; may be repeated',
      collect,
      [],
    )
    .option(
      '--implicit <clients>',
      'clients that may use NAME.localhost and NAME.service.DOMAIN: loopback (default), private, none, all, or an address or network; may be repeated',
      collect,
      [],
    )
    .option(
      '--access-log <file>',
      'append one JSON line per HTTP request to this file, or - for standard output; SIGHUP reopens the file',
    )
    .option(
      '--dns <addr>',
      'the address to serve DNS on, over UDP and TCP, HOST:PORT; may be repeated',
      collect,
      [],
    )
    .option(
      '--dns-one-address',
      "answer each query for a service's addresses with one, drawn by weight; for clients that sort them, such as glibc",
    )
    .option(
      '--dns-udp-size <bytes>',
      'the largest DNS response over UDP, for clients that accept it, such as HAProxy (default 1232)',
    )
    .option(
      '--table <file>',
      'the file that caches the services, for starting while the cluster is unreachable; use one per cluster (default gateway-table in $STATE_DIRECTORY, $XDG_STATE_HOME/doozer or ~/.local/state/doozer)',
    )
    .option('--domain <name>', 'the domain in service names, NAME.service.DOMAIN (default doozer)')
    .option(
      '--drain <duration>',
      'how long a stopping gateway keeps serving while /readyz fails (default 5s if /readyz is being polled, otherwise 0)',
    )
    .addOption(adminOption)
    .option(
      '--admin-clients <clients>',
      'clients that may read the services and the catalog at --admin, with the values of --implicit; probes and metrics are open to all',
      collect,
      [],
    )
    .addHelpText('after', formatExamples(['doozer gateway --listen 127.0.0.1:8080']))
    .action(act(async () => (await import('../commands/gateway.ts')).gateway));
}
