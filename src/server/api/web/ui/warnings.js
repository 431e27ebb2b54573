/** @import { Now } from '../messages.ts' */
/** @import { Link } from './stream.js' */
import { clockTime, counted, grouped, span } from './format.js';

/**
 * After this long without contact with the leader, the node is partitioned or the leader is down.
 */
const quietMs = 1500;

/**
 * What is wrong with what is shown. `title` changes only when it is something else: it is read aloud.
 * @typedef {{ tone: 'bad' | 'warn' | 'good', title: string, detail: string, canTry?: boolean }} Banner
 */

/**
 * From which revision the page went on, and where the node was then.
 * @typedef {{ from: number, to: number, atMs: number }} Resumed
 */

/**
 * @param {{ link: Link, now: Now | null, seen: number, wanted: number, nowMs: number, heardAtMs: number, resumed: Resumed | null, replaced: boolean, refused: string | null }} facts
 * @returns {Banner | null}
 */
export function bannerOf({
  link,
  now,
  seen,
  wanted,
  nowMs,
  heardAtMs,
  resumed,
  replaced,
  refused,
}) {
  if (link.state === 'lost') {
    const next =
      link.nextTryMs === null ? 'Trying now.' : `Trying again in ${span(link.nextTryMs - nowMs)}.`;
    const shown =
      seen === 0
        ? 'Nothing is shown yet.'
        : `Shown is revision ${grouped(seen)}, as of ${clockTime(nowMs - heardAtMs)}, ${span(nowMs - heardAtMs)} ago.`;
    return {
      tone: 'bad',
      title: 'No connection to this node.',
      detail: `${shown} ${next}`,
      canTry: true,
    };
  }
  if (now === null) return null;
  return (
    ofLife(now) ??
    ofLeader(now) ??
    (wanted > 0
      ? {
          tone: 'warn',
          title: 'This node is behind what was shown here.',
          detail: `It is at revision ${grouped(now.revision)}; shown is ${grouped(wanted)}. The view goes on when it has caught up.`,
        }
      : null) ??
    (refused === null ? null : { tone: 'warn', title: refused, detail: '' }) ??
    ofResuming(resumed, replaced)
  );
}

/** @param {Now} now @returns {Banner | null} */
function ofLife({ serves, life }) {
  if (!serves) {
    return {
      tone: 'bad',
      title: 'The state of this node is condemned.',
      detail: 'A majority holds another one. Nothing here is live; look at another node.',
    };
  }
  if (life === 'ready') return null;
  const detail =
    {
      joining: 'It is joining the cluster; what it shows may be old.',
      draining: 'It was told to stop.',
      removed: 'It was removed from the cluster: nothing here is live.',
    }[life] ?? 'It has stopped.';
  return { tone: 'warn', title: `This node is ${life}.`, detail };
}

/** @param {Now} now @returns {Banner | null} */
function ofLeader({ leader, role, ageMs, heard, voters }) {
  const hears = `It hears ${heard} of ${counted(voters, 'voter')}, itself counted.`;
  if (leader === null) {
    return heard * 2 > voters
      ? {
          tone: 'bad',
          title: 'No leader.',
          detail: `${hears} An election is due; until then nothing is written.`,
        }
      : {
          tone: 'bad',
          title: 'No leader: this node is cut off, or a majority is down.',
          detail: `${hears} What is shown may be old; nothing can be written here.`,
        };
  }
  if (ageMs === null) {
    return {
      tone: 'warn',
      title: 'This node is catching up with its leader.',
      detail: 'How old its state is cannot be said.',
    };
  }
  if (ageMs < quietMs) return null;
  const who =
    role === 'leader'
      ? 'This node leads, but hears no majority'
      : 'This node does not hear its leader';
  return {
    tone: 'bad',
    title: `${who}: it is cut off, or they are down.`,
    detail: `For ${span(ageMs)}. ${hears}`,
  };
}

/** @param {Resumed | null} resumed @param {boolean} replaced @returns {Banner | null} */
function ofResuming(resumed, replaced) {
  if (replaced) {
    return {
      tone: 'warn',
      title: 'Another cluster answers at this address now.',
      detail: 'Everything is shown anew.',
    };
  }
  if (resumed === null) return null;
  const count = Math.max(0, resumed.to - resumed.from);
  return {
    tone: 'good',
    title: 'Connected again.',
    detail: `Went on from revision ${grouped(resumed.from)}; ${counted(count, 'change')} since.`,
  };
}
