// Reads Linux's table of TCP connections, because Node exposes neither TCP_USER_TIMEOUT nor TCP_INFO.
import { createReadStream } from 'node:fs';
import { SocketAddress } from 'node:net';
import { createInterface } from 'node:readline';

type Endpoints = {
  readonly localPort?: number | undefined;
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
};

/** Identifies a connection in the table, which omits the zone of a link-local address. */
export const toTcpKey = ({ localPort, remoteAddress = '', remotePort }: Endpoints): string =>
  `${localPort} ${remoteAddress.replace(/%.*/, '')} ${remotePort}`;

/** An established connection whose timer is that for a retransmission (1) or a window probe (4). */
const waitingRow = /^ *\d+: \w+:(\w{4}) (\w+):(\w{4}) 01 \w+:\w+ 0[14]:\w+ (\w{8}) +\d+ +(\d+) /;

/**
 * Returns, by `toTcpKey`, how many retransmissions or window probes in a row the other machine has not
 * acknowledged. Returns nothing on a system without these tables.
 */
export async function countUnansweredPackets(
  tables: readonly string[] = ['/proc/self/net/tcp', '/proc/self/net/tcp6'],
): Promise<ReadonlyMap<string, number>> {
  const countByKey = new Map<string, number>();
  for (const table of tables) {
    try {
      for await (const line of createInterface({ input: createReadStream(table) })) {
        const [, local, ip = '', remote = '', resent = '', probes] = waitingRow.exec(line) ?? [];
        const count = Math.max(parseHex(resent), Number(probes));
        if (local === undefined || count === 0) continue;
        const ports = { localPort: parseHex(local), remotePort: parseHex(remote) };
        countByKey.set(toTcpKey({ ...ports, remoteAddress: parseIp(ip) }), count);
      }
    } catch {
      // The system is not Linux, or has no IPv6.
    }
  }
  return countByKey;
}

const parseHex = (text: string): number => Number.parseInt(text, 16);

/** The kernel prints an address as 32-bit words in the machine's byte order. */
function parseIp(hex: string): string {
  const bytes = Buffer.from(Uint32Array.from(hex.match(/.{8}/g) ?? [], parseHex).buffer);
  if (bytes.length === 4) return bytes.join('.');
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  return new SocketAddress({ address, family: 'ipv6' }).address;
}
