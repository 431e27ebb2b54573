// The address under which an instance is published.
import { isRecord } from '../../base/index.ts';
import { normaliseInstanceAddress } from '../../core/services/index.ts';

/** The addresses of the machine on which the client runs. */
export type OwnAddresses = {
  /** Returns the addresses at which other machines reach a listener on `address`, which may be a wildcard. */
  readonly listReachable: (address: string) => readonly [string, ...string[]];
  /** Returns a function that gives the current one of those. */
  readonly follow: (address: string) => () => string;
  /** Returns an id of this machine, if it has that address. */
  readonly identify: (address: string) => string | undefined;
};

export const unknownOwnAddresses: OwnAddresses = {
  listReachable: (address) => [address],
  follow: (address) => () => address,
  identify: () => undefined,
};

/**
 * Returns a function that gives the IP:PORT of an instance that has an `address`, a `port` or both, as
 * `server.address()` does. A wildcard stands for this machine, as in `doozer register`.
 *
 * @throws TypeError.
 */
export function followInstanceAddress(instance: unknown, own: OwnAddresses): () => string {
  const { address, port } = isRecord(instance) ? instance : {};
  if (address === undefined && port === undefined)
    throw new TypeError('Cannot register: the instance needs a "port", or an "address" as IP:PORT');
  const whole = typeof address === 'string' ? normaliseInstanceAddress(address) : null;
  const listening = whole ?? joinHostAndPort(address, port);
  const all = own.listReachable(listening);
  if (all.length === 1) return own.follow(listening);
  throw new TypeError(
    `Cannot register ${listening}: this machine has ${all.length} addresses; pass one of them as "address": ${all.join(', ')}`,
  );
}

function joinHostAndPort(address: unknown, port: unknown): string {
  // `${address}:${port}` of an IPv6 wildcard has no brackets.
  const [, wildcardPort] = /^:::([0-9]+)$/.exec(String(address)) ?? [];
  const host = wildcardPort === undefined ? String(address ?? '0.0.0.0') : '::';
  const bracketed = /^[^[]*:/.test(host) ? `[${host}]` : host;
  const joined = normaliseInstanceAddress(`${bracketed}:${wildcardPort ?? String(port)}`);
  if (joined !== null) return joined;
  if (port !== undefined && normaliseInstanceAddress(`0.0.0.0:${String(port)}`) === null) {
    const advice = port === 0 ? '; pass server.address() once the server is listening' : '';
    throw new TypeError(
      `Cannot register: the port must be from 1 to 65535, not ${String(port)}${advice}`,
    );
  }
  throw new TypeError(`${JSON.stringify(address)} is not a valid instance address: use IP:PORT`);
}
