import { homedir } from 'node:os';
import { join } from 'node:path';
import { ClusterError, limits } from '../../base/index.ts';
import { checkServiceName } from '../../core/services/index.ts';
import { getDurationFlag } from '../arguments/durations.ts';
import type { Flag } from '../arguments/flags.ts';
import { adminFlag } from '../arguments/shared-flags.ts';
import { CliError, status } from '../output/cli-error.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';
import type { Terminal } from '../terminal.ts';

const flagTable = [
  {
    name: 'l',
    aliases: ['listen'],
    valuePlaceholder: 'addr',
    isRepeatable: true,
    description: 'the address to listen on for HTTP, HOST:PORT or :80; may be repeated',
  },
  {
    name: 'tls',
    valuePlaceholder: 'addr',
    isRepeatable: true,
    description: 'the address to listen on for HTTPS; may be repeated',
  },
  {
    name: 'tlscert',
    valuePlaceholder: 'file',
    isRepeatable: true,
    description:
      'a certificate for --tls; may be repeated to select by server name (SNI), with the first as the default; may be replaced without a restart',
  },
  {
    name: 'tlskey',
    valuePlaceholder: 'file',
    isRepeatable: true,
    description: 'the key of each --tlscert, in the same order; may be replaced without a restart',
  },
  {
    name: 'trust',
    valuePlaceholder: 'addr',
    isRepeatable: true,
    description:
      'the address or network of a trusted proxy, whose X-Forwarded headers are passed on; may be repeated',
  },
  {
    name: 'implicit',
    valuePlaceholder: 'clients',
    isRepeatable: true,
    description:
      'clients that may use NAME.localhost and NAME.service.DOMAIN: loopback (default), private, none, all, or an address or network; may be repeated',
  },
  {
    name: 'access-log',
    valuePlaceholder: 'file',
    description:
      'append one JSON line per HTTP request to this file, or - for standard output; SIGHUP reopens the file',
  },
  {
    name: 'dns',
    valuePlaceholder: 'addr',
    isRepeatable: true,
    description: 'the address to serve DNS on, over UDP and TCP, HOST:PORT; may be repeated',
  },
  {
    name: 'dns-udp-size',
    valuePlaceholder: 'bytes',
    description:
      'the largest DNS response over UDP, for clients that accept it, such as HAProxy (default 1232)',
  },
  {
    name: 'table',
    valuePlaceholder: 'file',
    description:
      'the file that caches the services, for starting while the cluster is unreachable; use one per cluster (default gateway-table in $STATE_DIRECTORY, $XDG_STATE_HOME/doozer or ~/.local/state/doozer)',
  },
  {
    name: 'domain',
    valuePlaceholder: 'name',
    description: 'the domain in service names, NAME.service.DOMAIN (default doozer)',
  },
  {
    name: 'drain',
    valuePlaceholder: 'duration',
    description:
      'how long a stopping gateway keeps serving while /readyz fails (default 5s if /readyz is being polled, otherwise 0)',
  },
  adminFlag,
] as const satisfies Flag[];

type Context = CommandContext<typeof flagTable>;

export const gateway = defineCommand({
  name: 'gateway',
  argumentNames: [],
  flags: flagTable,
  summary: 'route HTTP requests and DNS queries to services by name',
  examples: ['doozer gateway --listen 127.0.0.1:8080'],
  help: `Tracks the instances of all services, and keeps serving while the cluster is unreachable. It runs until SIGTERM or
SIGINT. You can run any number of gateways.

NAME.localhost and NAME.service.DOMAIN reach the service NAME without a route, by default only for clients on this
machine. In a forwarded request the proxy and every address in its headers must be allowed. A TCP load balancer or NAT
gives all its clients its own address, so never allow that address. If one runs on this machine, use --implicit none.`,
  run: async ({ addHint, connectOptions, flags, terminal }) => {
    const { startGateway } = await import('../../agent/gateway/index.ts');
    const adminAddress = flags.admin ?? '127.0.0.1:8047';
    const running = await startGateway({
      cluster: { ...(await connectOptions()), addHint },
      httpAddresses: flags.l,
      tls: parseTlsFlags(flags),
      trustedProxies: flags.trust,
      implicitRouteClients: flags.implicit,
      accessLog: flags['access-log'],
      dnsAddresses: flags.dns,
      dnsDatagramBytes: parseDatagramBytes(flags),
      tableFile: flags.table ?? defaultTableFile(terminal.env),
      adminAddress,
      allowsAdminPortFallback: flags.admin === null,
      drainMs: getDurationFlag(flags, 'drain', { minMs: 0, maxMs: 3_600_000 }),
      domain: parseDomain(flags.domain ?? 'doozer'),
      logFormat: process.stderr.isTTY ? 'pretty' : 'json',
    }).catch((error: unknown) => {
      // Report a bad address or certificate like any other command-line error.
      if (!(error instanceof ClusterError)) throw error;
      throw new CliError(`Error: ${error.message}`);
    });
    const hurry = new AbortController();
    await new Promise<void>((resolve) => {
      let stopCount = 0;
      terminal.interceptSignals((signal) => {
        if (signal === 'SIGHUP') running.reloadCertificatesAndLog();
        else if (stopCount++ === 0) resolve();
        else hurry.abort();
      });
    });
    await running.stop(hurry.signal);
    return status.done;
  },
});

function parseTlsFlags(flags: Context['flags']) {
  const { tls: addresses, tlscert: certFiles, tlskey: keyFiles } = flags;
  if (addresses.length + certFiles.length + keyFiles.length === 0) return null;
  const [first, ...others] = certFiles.map((certFile, i) => ({
    certFile,
    keyFile: keyFiles[i] ?? keyFiles[0] ?? '',
  }));
  if (addresses.length === 0 || !first?.certFile || !first.keyFile) {
    throw new CliError('Error: --tls, --tlscert and --tlskey must be given together', status.usage);
  }
  if (keyFiles.length !== 1 && keyFiles.length !== certFiles.length) {
    throw new CliError(
      `Error: got ${certFiles.length} --tlscert and ${keyFiles.length} --tlskey; give one key for each certificate, in the same order, or one key for all`,
      status.usage,
    );
  }
  return { addresses, certificates: [first, ...others] as const };
}

function parseDatagramBytes(flags: Context['flags']): number {
  const text = flags['dns-udp-size'];
  if (text === null) return limits.dnsDatagramBytes;
  if (flags.dns.length === 0) {
    throw new CliError(
      'Error: --dns-udp-size needs --dns, such as --dns 127.0.0.1:8053',
      status.usage,
    );
  }
  const bytes = /^[0-9]+$/.test(text) ? Number(text) : 0;
  if (bytes >= 512 && bytes <= limits.dnsDatagramBytesMax) return bytes;
  const expected = `expected a number from 512 to ${limits.dnsDatagramBytesMax}, such as 8192`;
  throw new CliError(`Error: --dns-udp-size ${JSON.stringify(text)}: ${expected}`, status.usage);
}

function defaultTableFile({
  STATE_DIRECTORY: unitStateDirectory,
  XDG_STATE_HOME: userStateDirectory,
}: Terminal['env']): string {
  // systemd separates multiple directories with colons.
  const directory = unitStateDirectory ? unitStateDirectory.split(':', 1)[0] : null;
  return join(
    directory ?? join(userStateDirectory || join(homedir(), '.local', 'state'), 'doozer'),
    'gateway-table',
  );
}

/** Leaves room for instance names below the domain within the length limit of DNS names. */
const domainCharactersMax = 100;

function parseDomain(text: string): string {
  const domain = text.toLowerCase().replace(/^\.|\.$/g, '');
  const isDomain = domain.split('.').every((part) => checkServiceName(part) === null);
  if (isDomain && domain.length <= domainCharactersMax) return domain;
  const expected = `expected a domain of at most ${domainCharactersMax} characters, such as doozer or cluster.example`;
  throw new CliError(`Error: --domain ${JSON.stringify(text)}: ${expected}`);
}
