import { homedir } from 'node:os';
import { join } from 'node:path';
import { ClusterError, limits } from '../../../base/index.ts';
import { checkServiceName } from '../../../core/services/index.ts';
import { parseOptionalDuration } from '../../kit/arguments/durations.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Terminal } from '../../kit/terminal.ts';
import type { Action, CommandContext } from '../subcommand.ts';

type Context = CommandContext<GatewayOptions>;

type GatewayOptions = {
  readonly listen: readonly string[];
  readonly tls: readonly string[];
  readonly tlscert: readonly string[];
  readonly tlskey: readonly string[];
  readonly trust: readonly string[];
  readonly implicit: readonly string[];
  readonly accessLog?: string;
  readonly dns: readonly string[];
  readonly dnsOneAddress?: boolean;
  readonly dnsUdpSize?: string;
  readonly table?: string;
  readonly domain?: string;
  readonly drain?: string;
  readonly admin?: string;
  readonly adminClients: readonly string[];
};

export const gateway: Action<GatewayOptions> = async ({
  addHint,
  connectOptions,
  options,
  terminal,
}) => {
  const { startGateway } = await import('../../../agent/gateway/index.ts');
  const adminAddress = options.admin ?? '127.0.0.1:8047';
  const running = await startGateway({
    cluster: { ...(await connectOptions()), addHint },
    httpAddresses: options.listen,
    tls: parseTlsOptions(options),
    trustedProxies: options.trust,
    implicitRouteClients: options.implicit,
    accessLog: options.accessLog ?? null,
    dnsAddresses: options.dns,
    dnsDatagramBytes: parseDatagramBytes(options),
    answersWithOneAddress: options.dnsOneAddress === true,
    tableFile: options.table ?? defaultTableFile(terminal.env),
    adminAddress,
    adminClients: options.adminClients,
    allowsAdminPortFallback: options.admin === undefined,
    drainMs: parseOptionalDuration(options.drain, '--drain', { minMs: 0, maxMs: 3_600_000 }),
    domain: parseDomain(options.domain ?? 'doozer'),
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
};

function parseTlsOptions(options: Context['options']) {
  const { tls: addresses, tlscert: certFiles, tlskey: keyFiles } = options;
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

function parseDatagramBytes(options: Context['options']): number {
  const text = options.dnsUdpSize;
  const flag = text === undefined ? options.dnsOneAddress && '--dns-one-address' : '--dns-udp-size';
  if (flag && options.dns.length === 0)
    throw new CliError(`Error: ${flag} needs --dns, such as --dns 127.0.0.1:8053`, status.usage);
  if (text === undefined) return limits.dnsDatagramBytes;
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
