import type { Event, File } from '../../src/core/tree/index.ts';

/** Copies an event's fields into a plain object for comparison. */
export const plainEvent = ({
  kind,
  path,
  body,
  revision,
  previous,
  by,
  wallSeconds,
}: Event): Event => ({
  kind,
  path,
  body,
  revision,
  previous,
  by,
  wallSeconds,
});

/**
 * Copies a file's fields for comparison. Omits the digest, which a file loaded from a snapshot does
 * not have.
 */
export const plainFile = ({ body, created, changed, lease, by, wallSeconds }: File): File => ({
  body,
  created,
  changed,
  lease,
  by,
  wallSeconds,
});
