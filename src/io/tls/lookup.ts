import { lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';

/** The number of lookups of each name. The map is cleared when it reaches `namesMax`. */
const lookupCounts = new Map<string, number>();
const namesMax = 1024;

/**
 * Resolves a name and rotates its addresses on each call. Otherwise every retry would reach the
 * same server, even one that accepts connections but never responds.
 */
export const lookupRoundRobin: LookupFunction = (name, options, done) => {
  lookup(name, { ...options, all: true }, (error, addresses) => {
    if (error !== null) return done(error, []);
    const count = lookupCounts.get(name) ?? 0;
    if (lookupCounts.size >= namesMax) lookupCounts.clear();
    lookupCounts.set(name, count + 1);
    const first = count % addresses.length;
    done(null, [...addresses.slice(first), ...addresses.slice(0, first)]);
  });
};
