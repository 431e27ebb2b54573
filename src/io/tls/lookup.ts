import { lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';

/** The number of lookups of each name. The map is cleared when it reaches `namesMax`. */
const turns = new Map<string, number>();
const remembered = 1024;

/**
 * Resolves a name and rotates its addresses on each call. Otherwise every retry would reach the
 * same server, even one that accepts connections but never responds.
 */
export const lookupInTurn: LookupFunction = (name, options, done) => {
  lookup(name, { ...options, all: true }, (error, found) => {
    if (error !== null) return done(error, []);
    const turn = turns.get(name) ?? 0;
    if (turns.size >= remembered) turns.clear();
    turns.set(name, turn + 1);
    const first = turn % found.length;
    done(null, [...found.slice(first), ...found.slice(0, first)]);
  });
};
