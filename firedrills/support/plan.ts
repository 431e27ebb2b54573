// Describes a drill to run.ts: what it needs, how `all` runs it, and when it is considered hung.
import { CannotRun } from './cannot-run.ts';
import { findProgram } from './programs.ts';

/** The packages that provide each program. */
const packages = {
  bwrap: 'bubblewrap',
  coredns: "conda-forge's coredns",
  curl: 'curl',
  etcd: 'etcd',
  etcdctl: "Debian's etcd-client",
  etcdutl: 'etcd 3.5 or later',
  faketime: 'faketime',
  go: "Debian's golang-go and golang-etcd-server-dev",
  haproxy: "Debian's haproxy",
  ip: 'iproute2',
  lintian: "Debian's lintian",
  minio: 'minio-server from conda-forge',
  'mkfs.ext4': 'e2fsprogs',
  nft: 'nftables',
  openssl: 'openssl',
  patroni: "Debian's patroni, postgresql and python3-etcd",
  perl: 'perl',
  prometheus: "Debian's prometheus",
  sqlite3: 'sqlite3',
  'systemd-nspawn': "Debian's systemd-container",
  traefik: "conda-forge's traefik",
  unshare: 'util-linux',
} as const;

type Need = 'Linux' | 'root' | keyof typeof packages;

export type DrillPlan = {
  /** Checked before the drill starts. The drill itself checks versions, and needs that vary. */
  readonly needs: readonly Need[];
  /**
   * `all` runs a drill beside another, starting with the longest (`first`), or `alone` if it
   * measures short intervals. It omits those that take minutes.
   */
  readonly inAll: 'first' | 'concurrent' | 'alone' | 'omitted';
  readonly timeoutMs: (argv: readonly string[]) => number;
};

export const minuteMs = 60_000;

/** Returns the value of `--NAME N`, or 0 if it is missing or invalid. The drill validates it. */
export function readCount(argv: readonly string[], flag: string): number {
  const at = argv.indexOf(flag);
  const value = at < 0 ? 0 : Number(argv[at + 1]);
  return value >= 1 ? value : 0;
}

/** Allows ten minutes, plus the time for the requested seconds, rounds and kills. */
export const standardTimeoutMs = (argv: readonly string[]): number =>
  10 * minuteMs +
  readCount(argv, '--seconds') * 2000 +
  readCount(argv, '--rounds') * 3 * minuteMs +
  readCount(argv, '--kills') * 10_000;

/** @throws CannotRun, naming the first need that this machine or user does not meet. */
export function checkNeeds({ needs }: DrillPlan): void {
  for (const need of needs) {
    if (need === 'Linux') {
      if (process.platform !== 'linux') throw new CannotRun(`needs Linux, not ${process.platform}`);
    } else if (need === 'root') {
      if (process.getuid?.() !== 0) throw new CannotRun('needs root');
    } else findProgram(need, packages[need]);
  }
}
