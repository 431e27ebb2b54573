// What the starts that two folders remember say of each other.
import { ClusterError } from '../../base/index.ts';
import { decodeStartsReport, type Start, type StartsReport } from '../../protocol/index.ts';

/** Whether a folder that remembers the starts `own` lacks `known`: it is older than what was seen of it. */
export function lacks(own: readonly Start[], known: Start): boolean {
  const [oldest] = own;
  if (oldest === undefined || known.boot < oldest.boot) return false;
  const { boot, nonce, beats } = known;
  return !own.some((start) => start.boot === boot && start.nonce === nonce && start.beats >= beats);
}

/** Whether a node ran on the folder with the starts `own` that one with the starts `theirs` knows nothing of. */
const ranOn = (own: readonly Start[], theirs: readonly Start[]): boolean =>
  own.slice(0, -1).some((start) => lacks(theirs, start));

/** Of two folders whether the one with `own` is to go on: it ran on, or neither can tell and it is drawn. */
export function ranLast(own: readonly Start[], theirs: readonly Start[]): boolean {
  const hasRunOn = ranOn(own, theirs);
  if (hasRunOn !== ranOn(theirs, own)) return hasRunOn;
  return (theirs.at(-1)?.nonce ?? '') < (own.at(-1)?.nonce ?? '');
}

/** Both lists, in order of boots. */
export function merged(own: readonly Start[], known: readonly Start[]): Start[] {
  const all = new Map<string, Start>();
  for (const start of [...own, ...known]) {
    const before = all.get(start.nonce);
    if (before === undefined || before.beats < start.beats) all.set(start.nonce, start);
  }
  return [...all.values()].sort((a, b) => a.boot - b.boot);
}

/** The report, or in words what is wrong with it. */
export function readReport(bytes: Uint8Array): StartsReport | string {
  try {
    return decodeStartsReport(bytes);
  } catch (error) {
    if (error instanceof ClusterError) return error.message;
    throw error;
  }
}
