// The switch, DHCP and DNS of the drill's machines. This code runs in the hub's namespace.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Network } from '../support/network.ts';
import type { Scratch } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import { Subprocess } from '../support/subprocess.ts';
import { until } from '../support/wait.ts';

export const productionSubnet = '10.0.0';
/** The other network. It reaches only the store and the DNS server. */
export const stagingSubnet = '10.0.1';
export const portCount = 21;
const slowDnsMs = 2000;
/** Opens a tun device as descriptor 3 (TUNSETIFF, without packet information), and runs its arguments. */
const openTun = `$^F = 3; open(T, "+<", "/dev/net/tun") && ioctl(T, 0x400454ca, $r = pack("Z16 s x22", "slow", 0x1001)) or die $!; exec @ARGV`;

export type Undo = () => unknown;
/** A machine's cable and its current address. */
type Endpoint = { readonly port: number; readonly address: string };

/** Runs a shell script of the rig itself. @throws if a command fails. */
export async function shell(script: string, via: readonly string[] = []): Promise<string> {
  const { status, stdout, stderr } = await new Subprocess([
    ...via,
    'sh',
    '-ec',
    script,
  ]).communicate('');
  if (status !== 0) throw new Error(`${script}: ${stderr.trim()}`);
  return stdout;
}

/** Answers a DNS query for addresses. Any other type gets no records. */
function respond(query: Buffer, resolve: (name: string) => readonly string[]): Buffer {
  const nameEnd = query.indexOf(0, 12);
  const name = query.toString('latin1', 13, nameEnd).replace(/[^\w-]/g, '.');
  const addresses = query.readUInt16BE(nameEnd + 1) === 1 ? resolve(name) : [];
  const header = Buffer.of(0x85, 0x80, 0, 1, 0, addresses.length, 0, 0, 0, 0);
  const records = addresses.map((address) =>
    Buffer.of(0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, ...address.split('.').map(Number)),
  );
  return Buffer.concat([query.subarray(0, 2), header, query.subarray(12, nameEnd + 5), ...records]);
}

export class Lan {
  readonly network: Network;
  /** The machines whose DNS queries are slow. */
  readonly slowResolvers = new Set<Endpoint>();
  readonly #freePorts = Array.from({ length: portCount }, (_, port) => port);
  #addressCount = 0;
  #ruleCount = 0;

  constructor(network: Network) {
    this.network = network;
  }

  async start(scratch: Scratch, resolve: (name: string, from: string) => string[]): Promise<void> {
    const program = fileURLToPath(new URL('delay-line.ts', import.meta.url));
    new Program(scratch, 'delay-line', ['perl', '-e', openTun, process.execPath, program]);
    await until('the tun device', 10_000, () => shell('ip link set slow up'), 100);
    await shell(`ip address add ${stagingSubnet}.254/24 dev br0
      cd /proc/sys/net/ipv4; echo 1 >ip_forward
      for file in conf/*/rp_filter conf/*/send_redirects; do echo 0 >$file; done
      ip rule add iif br0 lookup 100; ip route add default dev slow table 100`);
    for (const port of this.#freePorts) await this.unplug(port);
    for (const subnet of [productionSubnet, stagingSubnet]) {
      const socket = createSocket('udp4').on('message', (message, from) => {
        const response = respond(message, (name) => resolve(name, from.address));
        const isSlow = [...this.slowResolvers].some(({ address }) => address === from.address);
        setTimeout(
          () => socket.send(response, from.port, from.address, () => {}),
          isSlow ? slowDnsMs : 0,
        );
      });
      await once(socket.bind(53, `${subnet}.254`), 'listening');
    }
  }

  takePort(): number {
    const port = this.#freePorts.shift();
    if (port === undefined) throw new Error(`the switch has only ${portCount} ports`);
    return port;
  }

  releasePort(port: number): void {
    this.#freePorts.push(port);
  }

  /** Returns an address that is not in `used`, and reuses one as late as possible. */
  leaseAddress(subnet: string, used: readonly string[]): string {
    for (;;) {
      const address = `${subnet}.${1 + (this.#addressCount++ % 250)}`;
      if (!used.includes(address)) return address;
    }
  }

  /** Connects a cable with these addresses. The new carrier announces them, as a DHCP client does. */
  async plug(port: number, addresses: readonly string[]): Promise<void> {
    const add = addresses.map((address) => `ip address add ${address}/24 dev eth0`);
    const script = `echo 1 >/proc/sys/net/ipv4/conf/eth0/arp_notify; ip address flush dev eth0
      ip link set eth0 down; ${add.join(';')}; ip link set eth0 up`;
    await shell(`ip link set v${port} up`);
    await shell(script, this.network.via(port));
  }

  async unplug(port: number): Promise<void> {
    await shell(
      `ip link set v${port} down; ip -n ${this.network.namespace(port)} address flush dev eth0`,
    );
  }

  /** Silently drops the packets from some machines to others. */
  async drop(from: readonly Endpoint[], to: readonly Endpoint[]): Promise<Undo> {
    const table = `bridge drop${this.#ruleCount++}`;
    const list = (ends: readonly Endpoint[]) =>
      `{ ${ends.map(({ port }) => `"v${port}"`).join()} }`;
    await shell(`nft 'add table ${table}; add chain ${table} links { type filter hook forward priority 0; }
      add rule ${table} links iifname ${list(from)} oifname ${list(to)} ether type ip drop'`);
    return () => shell(`nft delete table ${table}`);
  }

  /** Routes the packets from some machines to others through the delay line. */
  async delay(from: readonly Endpoint[], to: readonly Endpoint[]): Promise<Undo> {
    const routes = from.flatMap((one) =>
      to
        .filter((other) => other !== one)
        .map(
          ({ address }) =>
            `ip -n ${this.network.namespace(one.port)} route VERB ${address} via ${this.network.hubIp}`,
        ),
    );
    // A machine that is off, or has restarted since, has no routes.
    const apply = (verb: string) =>
      shell(routes.map((line) => `${line.replace('VERB', verb)} || :`).join('\n'));
    await apply('replace');
    return () => apply('delete');
  }
}
