/**
 * The header of the upgrade request in which doozer's own programs say why they connect. It selects
 * a reserve of connections on a full node. Any client can send it, so it must never grant access.
 */
export const purposeHeader = 'doozer-purpose';

const purposes = ['member', 'replica', 'operator'] as const;
export type ConnectionPurpose = (typeof purposes)[number];

/** Returns `null` for an ordinary client, and for a purpose that this release does not know. */
export const parsePurpose = (header: unknown): ConnectionPurpose | null =>
  purposes.find((purpose) => purpose === header) ?? null;
