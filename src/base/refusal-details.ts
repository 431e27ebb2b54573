// Formats and parses the errors whose details are sent only as text. Released clients match these
// texts, and the revision mismatch text is part of the state digest, so the wording must not
// change. All other code uses the parsed fields.

export type RevisionMismatch = {
  readonly path: string;
  /** The file's revision; -2 for a directory. */
  readonly currentRevision: number;
  readonly guardRevision: number;
};

export const formatRevisionMismatch = ({
  path,
  currentRevision,
  guardRevision,
}: RevisionMismatch): string =>
  `"${path}" is at revision ${currentRevision}, newer than ${guardRevision}`;

export function parseRevisionMismatch(text: string): RevisionMismatch | null {
  const [, path, current, guard] =
    /^"(.*)" is at revision (-?\d+), newer than (-?\d+)$/s.exec(text) ?? [];
  return path === undefined
    ? null
    : { path, currentRevision: Number(current), guardRevision: Number(guard) };
}

export const formatMembershipRefusal = (reason: string, detail: string): string =>
  `The change was refused: ${reason}${detail === '' ? '' : `: ${detail}`}`;

/** Returns the reason of a refused membership change, such as `changePending`. */
export const parseMembershipRefusal = (text: string): string | null =>
  /The change was refused: (\w+)/.exec(text)?.[1] ?? null;
