import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import { adminOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { collect } from '../value-parsers.ts';

export function addGatewayCommand(program: Command, act: Act): void {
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
    .action(act(async () => (await import('./gateway.ts')).gateway));
}
