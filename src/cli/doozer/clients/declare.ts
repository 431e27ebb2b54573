import type { Command } from 'commander';
import type { Act } from '../subcommand.ts';

export function addClientsCommand(program: Command, act: Act): void {
  program
    .command('clients [address]')
    .summary('list or close client connections')
    .description(`Lists the clients of all members and replicas, one line per address and program, starting with the address that has the
most connections. With <address>, lists each connection from that address, busiest first. Requests are counted for one
second.

  doozer clients                          lists all clients
  doozer clients 10.0.0.7                 lists each connection from that address
  doozer clients --close 10.0.0.7:41234    closes one connection
  doozer clients --close 10.0.0.7          closes all connections from that address, except this command's

A running program may reconnect; "doozerd --clients-per-ip" limits its connections. Needs the read-write secret.

  WAITS     pending waits and watches
  UNSENT    bytes queued for the client to read
  SECRET    the secret that it used: operator, or a name from "doozer access"
  PROTOCOL  native, doozer (the legacy protocol), http, web (the web view), etcd (gRPC), etcd-json,
            or - if it has sent nothing yet
  PROGRAM   the name that the client reports, set by the "client" option of connect()

Exit status 1 if there is no connection from <address>, 2 if a node did not respond.

With --json, each line is {"address", "port", "node", "protocol", "program", "name", "openMs", "requests",
"requestsPerSecond", "waits", "unsentBytes"}. Without <address>, "connections" and "nodes" replace "port", "node" and
"requests".`)
    .option('--close', 'close the connections instead of listing them')
    .action(
      act(async () => (await import('./clients.ts')).clients, {
        isForOperators: true,
      }),
    );
}
