// The command line of a member, for etcd or any program that takes its flags.
import type { Credentials } from '../authority.ts';
import { freeAddresses } from '../processes.ts';

export type Flags = Record<string, string>;

export type MemberPlan = {
  readonly name: string;
  readonly directory: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** Serves the metrics and probes without TLS, unless it is empty. */
  readonly metricsUrl: string;
};

export const toArguments = (flags: Flags): string[] =>
  Object.entries(flags).map(([name, value]) => `--${name}=${value}`);

/** Plans a member on free ports. The JSON gateway dials the client URL, so port 0 does not work. */
export async function planMember(
  name: string,
  directory: string,
  scheme: 'http' | 'https' = 'http',
): Promise<MemberPlan> {
  const [client, peer, metrics] = await freeAddresses(3);
  const urls = { clientUrl: `${scheme}://${client}`, peerUrl: `${scheme}://${peer}` };
  return { name, directory, ...urls, metricsUrl: `http://${metrics}` };
}

export const toServerArguments = (member: MemberPlan, flags: Flags): string[] =>
  toArguments({
    name: member.name,
    'data-dir': member.directory,
    'listen-client-urls': member.clientUrl,
    'advertise-client-urls': member.clientUrl,
    'listen-peer-urls': member.peerUrl,
    ...(member.metricsUrl !== '' && { 'listen-metrics-urls': member.metricsUrl }),
    ...flags,
  });

/** Returns the arguments of `etcdutl`, or of `etcdctl` before 3.5, that create the member's directory. */
export const toRestoreArguments = (member: MemberPlan, file: string, flags: Flags): string[] => [
  ...['snapshot', 'restore', file],
  ...toArguments({ name: member.name, 'data-dir': member.directory, ...flags }),
];

export const toInitialFlags = (member: MemberPlan, members: readonly MemberPlan[]): Flags => ({
  'initial-advertise-peer-urls': member.peerUrl,
  'initial-cluster': members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(),
});

/** Returns the settings that `member add` has printed. */
export function parseInitialFlags(output: string): Flags {
  const flags: Flags = {};
  for (const [, name = '', value = ''] of output.matchAll(/^ETCD_(INITIAL\w+)="(.*)"$/gm))
    flags[name.toLowerCase().replaceAll('_', '-')] = value;
  return flags;
}

/** Returns the flags for mutual TLS with clients and peers. */
export const toTlsFlags = ({ caFile, certFile, keyFile }: Credentials): Flags =>
  Object.fromEntries(
    ['', 'peer-'].flatMap((prefix) => [
      [`${prefix}cert-file`, certFile],
      [`${prefix}key-file`, keyFile],
      [`${prefix}trusted-ca-file`, caFile],
      [`${prefix}client-cert-auth`, 'true'],
    ]),
  );
