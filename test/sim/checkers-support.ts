import { expect } from 'vitest';
import { Violation } from '../../sim/witness.ts';
import { type Membership, type NodeId, nodeId } from '../../src/base/index.ts';

/** Returns the node id for a letter: A, B, C, ... */
export const id = (letter: string): NodeId => nodeId(letter.repeat(16));

export const members = (
  voters: string,
  { outgoing = '', learners = '' }: { outgoing?: string; learners?: string } = {},
): Membership => {
  const ids = (letters: string): NodeId[] => [...letters].map(id);
  const all = new Set([...voters, ...outgoing, ...learners]);
  return {
    voters: ids(voters),
    outgoing: outgoing === '' ? null : ids(outgoing),
    learners: ids(learners),
    learnersNext: [],
    parked: [],
    addresses: new Map([...all].map((letter) => [id(letter), `${letter}:1`])),
  };
};

/** Asserts that `act` throws a violation of this rule. */
export function expectViolation(rule: string, act: () => void): void {
  let thrown: unknown = null;
  try {
    act();
  } catch (error) {
    thrown = error;
  }
  expect(thrown, `expected a violation of "${rule}"`).toBeInstanceOf(Violation);
  expect((thrown as Violation).checker).toBe(rule);
}
