import type { Dial } from '../../../io/interfaces/index.ts';
import type { DialRoute } from '../../../io/tls/index.ts';
import type { Client, ClientOptions } from '../../index.ts';
import { openClient, openTimeoutMs } from '../connect.ts';
import { webSocketDial } from '../dial.ts';
import type { ConnectOptions } from '../options.ts';

/**
 * `listRoutes` returns the routes to try in turn. `ip` replaces the lookup of the first address.
 *
 * @throws as `connect` does.
 */
export function connectByRoutes(
  listRoutes: (address: string) => readonly DialRoute[],
  {
    openTimeoutMs: timeoutMs = openTimeoutMs,
    signal,
    ip,
    ...options
  }: ClientOptions &
    Pick<ConnectOptions, 'openTimeoutMs' | 'signal'> & { readonly ip?: string | undefined },
): Promise<Client> {
  const connect: Dial['connect'] = async (address, dialTimeoutMs, dialSignal) => {
    const routes = listRoutes(address);
    let firstError: unknown;
    for (const { getTls, headers, withholdsSecret = false } of routes) {
      try {
        const socket = await webSocketDial(
          getTls,
          headers,
          address === options.addresses[0] ? ip : undefined,
        ).connect(address, dialTimeoutMs / routes.length, dialSignal);
        return Object.assign(socket, { withholdsSecret });
      } catch (error) {
        firstError ??= error;
      }
    }
    throw firstError;
  };
  return openClient(options, { connect }, timeoutMs, signal);
}
