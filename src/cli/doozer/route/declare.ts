import type { Command } from 'commander';
import { messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { collect } from '../value-parsers.ts';

export function addRouteCommand(program: Command, act: Act): void {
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
    .action(act(async () => (await import('./route.ts')).route));
}
