import { formatDuration } from '../base/index.ts';
import type { LiveStatus } from '../server/api/web/page-types/index.ts';
import { formatCount, formatNumber, formatTimeAgo } from './format.ts';
import type { Link } from './stream.ts';

/** After this long without contact with the leader, the node is partitioned or the leader is down. */
const quietMs = 1500;

/** A status banner. Screen readers announce `title`, so it changes only when the condition does. */
export type Banner = {
  tone: 'bad' | 'warn' | 'good';
  title: string;
  detail: string;
  canTry?: boolean;
};

/** The revision from which the page resumed, and the node's revision at that time. */
export type Resumed = { from: number; to: number; atMs: number };

type BannerFacts = {
  readonly link: Link;
  readonly now: LiveStatus | null;
  readonly latestRevision: number;
  readonly wanted: number;
  readonly nowMs: number;
  readonly heardAtMs: number;
  readonly resumed: Resumed | null;
  readonly replaced: boolean;
  readonly refused: string | null;
};

export function selectBanner({
  link,
  now,
  latestRevision,
  wanted,
  nowMs,
  heardAtMs,
  resumed,
  replaced,
  refused,
}: BannerFacts): Banner | null {
  if (link.state === 'lost') {
    const next =
      link.nextTryMs === null
        ? 'Reconnecting.'
        : `Reconnecting in ${formatDuration(link.nextTryMs - nowMs)}.`;
    const shown =
      latestRevision === 0
        ? 'No data has been loaded yet.'
        : `Showing revision ${formatNumber(latestRevision)}, as of ${formatTimeAgo(nowMs - heardAtMs)}, ${formatDuration(nowMs - heardAtMs)} ago.`;
    const cause = link.isSocketBlocked
      ? 'It responds, but its WebSocket does not open. A proxy must pass on the headers Host, Upgrade and Connection. Without a proxy, the node may have too many connections. '
      : '';
    return {
      tone: 'bad',
      title: 'No connection to this node.',
      detail: `${cause}${shown} ${next}`,
      canTry: true,
    };
  }
  if (now === null) return null;
  return (
    obstacleBanner(now) ??
    (wanted > 0
      ? {
          tone: 'warn',
          title: 'This node is behind the data on this page.',
          detail: `The node is at revision ${formatNumber(now.revision)}, and the page at ${formatNumber(wanted)}. Updates resume when the node catches up.`,
        }
      : null) ??
    (refused === null ? null : { tone: 'warn', title: refused, detail: '' }) ??
    resumeBanner(resumed, replaced)
  );
}

const formatReachability = ({ heard, voters }: LiveStatus): string =>
  `This node can reach ${heard} of ${formatCount(voters, 'voter')}, including itself.`;

/** Describes why the node cannot serve. */
function obstacleBanner(now: LiveStatus): Banner | null {
  const { obstacle, serves } = now;
  if (!serves) {
    return {
      tone: 'bad',
      title: 'The state of this node is condemned.',
      detail:
        'It differs from the state of the majority. This page is no longer updated; use another node.',
    };
  }
  if (obstacle === null) return silenceBanner(now);
  const { name, blocks, cause } = obstacle;
  if (name === 'no-leader') return noLeaderBanner(now);
  const isServing = blocks === 'new-data' || blocks === 'etcd' || blocks === 'etcd-writes';
  const banner: Banner = {
    tone: blocks === 'all' || blocks === 'cluster' ? 'bad' : 'warn',
    title: `This node ${isServing ? 'rejects some requests' : 'is not ready'}: ${name.replaceAll('-', ' ')}.`,
    detail: `${cause.charAt(0).toUpperCase()}${cause.slice(1)}.`,
  };
  return (isServing ? silenceBanner(now) : null) ?? banner;
}

function noLeaderBanner(now: LiveStatus): Banner {
  return now.heard * 2 > now.voters
    ? {
        tone: 'bad',
        title: 'No leader.',
        detail: `${formatReachability(now)} Writes resume after the next election.`,
      }
    : {
        tone: 'bad',
        title: 'No leader: this node is partitioned, or a majority is down.',
        detail: `${formatReachability(now)} Its data may be stale, and it cannot accept writes.`,
      };
}

/** Warns of stale data before the node counts as behind. */
function silenceBanner(now: LiveStatus): Banner | null {
  const { role, ageMs } = now;
  if (ageMs === null || ageMs < quietMs) return null;
  const who =
    role === 'leader'
      ? 'This node is the leader but cannot reach a majority'
      : 'This node cannot reach the leader';
  return {
    tone: 'bad',
    title: `${who}: it is partitioned, or other nodes are down.`,
    detail: `No contact for ${formatDuration(ageMs)}. ${formatReachability(now)}`,
  };
}

function resumeBanner(resumed: Resumed | null, replaced: boolean): Banner | null {
  if (replaced) {
    return {
      tone: 'warn',
      title: 'A different cluster is now at this address.',
      detail: 'All data has been reloaded.',
    };
  }
  if (resumed === null) return null;
  const count = Math.max(0, resumed.to - resumed.from);
  return {
    tone: 'good',
    title: 'Reconnected.',
    detail: `Resumed from revision ${formatNumber(resumed.from)}; ${formatCount(count, 'change')} since then.`,
  };
}
