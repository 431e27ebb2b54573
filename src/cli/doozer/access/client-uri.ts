// `doozer access --uri`, `uri` and `ca`: what an application needs to reach and verify the cluster.
import { isIP } from 'node:net';
import { formatByteSize, limits } from '../../../base/index.ts';
import { formatUri, parseUri } from '../../../client/discovery/index.ts';
import { accessDirectory } from '../../../core/paths/index.ts';
import type { TlsFiles } from '../../../io/interfaces/index.ts';
import { nameInSecret } from '../../../protocol/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Json } from '../../kit/output/output.ts';
import type { CommandContext } from '../subcommand.ts';
import { parseClientName } from './arguments.ts';
import type { AccessContext } from './options.ts';

type SecretPrinter = (result: { readonly secret: string } & Record<string, Json>) => Promise<void>;

/**
 * Returns the function that prints a new secret, alone or in a URI. Call this before storing the
 * secret, so that a failure here does not leave a client whose secret was never shown.
 */
export async function prepareSecretPrinter(context: AccessContext): Promise<SecretPrinter> {
  if (!context.options.uri) return (result) => context.print(`${result.secret}\n`, result);
  const files = await getTlsFiles(context);
  const tls = files && (await inlineAuthorities(files));
  const addresses = await listAddresses(context);
  return async (result) => {
    const uri = formatUri(addresses, tls, result.secret);
    await context.print(`${uri}\n`, { ...result, uri });
    if (files === null)
      context.printNotice('this URI has no TLS, so clients send the secret unencrypted');
    if (files?.certFile !== undefined)
      context.printNotice(
        'the URI omits your client certificate; if the nodes require one, add "&tlscert=FILE&tlskey=FILE"',
      );
  };
}

export const describeSecretUse = ({ options }: AccessContext): string =>
  options.uri
    ? 'the URI contains the secret and will not be shown again; clients take it from DOOZER_URI'
    : 'the secret will not be shown again; clients pass it as sk= in the URI';

/** Prints an account's URI with the current voters. The cluster has only a hash of the secret. */
export async function printUri(
  context: CommandContext,
  [text = '']: readonly string[],
): Promise<void> {
  const name = parseClientName(text);
  const uri = parseUri(context.uri);
  const own =
    (await context.connectOptions()).secret ?? (uri.kind === 'uri' ? uri.secret : null) ?? '';
  const secret = nameInSecret(own) === name ? own : undefined;
  const client = await context.connect();
  if (secret === undefined && (await client.stat(`${accessDirectory}/${name}`)) === null)
    throw new CliError(
      `Error: there is no account ${name}; "doozer access" lists them`,
      status.not,
    );
  const files = await getTlsFiles(context);
  const tls = files && (await inlineAuthorities(files));
  const result = formatUri(await listAddresses(context), tls, secret);
  await context.print(`${result}\n`, { name, uri: result });
  if (secret === undefined)
    context.printNotice(
      `the cluster does not store the secret of ${name}; append "&sk=SECRET" from its current URI, or run this command with that URI`,
    );
}

/** Prints the CAs that this command trusts. It never queries a node, whose response they must verify. */
export async function printAuthorities(context: CommandContext): Promise<void> {
  const { caFile } = (await getTlsFiles(context)) ?? {};
  if (caFile === undefined)
    throw new CliError(
      'Error: the address names no CA; set DOOZER_URI to a "doozers:" URI with "tlsca=", such as the one from "doozer init"',
    );
  const { readAuthorityCertificates } = await import('../../../io/tls/index.ts');
  const pem = readAuthorityCertificates(caFile).join('');
  await context.print(pem, { pem });
}

async function getTlsFiles(context: CommandContext): Promise<TlsFiles | null> {
  const { tls } = await context.connectOptions();
  const uri = parseUri(context.uri);
  // The options also have files if only the boot cluster uses TLS.
  return uri.kind === 'uri' && uri.tls !== null && typeof tls === 'object' ? tls : null;
}

async function inlineAuthorities({ caFile }: TlsFiles): Promise<Pick<TlsFiles, 'caFile'>> {
  if (caFile === undefined) return {};
  const { formatInlineAuthorities, readAuthorityCertificates } = await import(
    '../../../io/tls/index.ts'
  );
  const inline = formatInlineAuthorities(readAuthorityCertificates(caFile));
  if (inline.length <= limits.uriAuthoritiesBytesMax) return { caFile: inline };
  throw new CliError(
    `Error: the CAs would take ${formatByteSize(inline.length)} of the URI, but the limit is ${formatByteSize(limits.uriAuthoritiesBytesMax)}; use a CA file with only the cluster's CAs`,
  );
}

/** Returns the voters, and the DNS names of the operator's URI, which outlive replaced machines. */
async function listAddresses(context: CommandContext): Promise<string[]> {
  const { getAddressHost, isLoopback, stripHostBrackets } = await import(
    '../../../io/system/index.ts'
  );
  const { membership } = await (await context.connect()).admin.members();
  const voters = membership.voters.flatMap((id) => membership.addresses.get(id) ?? []);
  if (voters.length === 0)
    throw new CliError(
      'Error: the node does not know the voters yet; retry, or give the address of another node',
    );
  const uri = parseUri(context.uri);
  const names = (uri.kind === 'uri' ? uri.addresses : []).filter((address) => {
    const host = getAddressHost(address);
    return isIP(stripHostBrackets(host)) === 0 && !isLoopback(host);
  });
  return [...new Set([...names, ...voters.toSorted()])];
}
