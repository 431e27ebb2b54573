import { expect, it } from 'vitest';
import { toInheritedPhase } from '../../../src/agent/supervisor/inheritance.ts';

it.each([
  ['running', true],
  ['waiting', true],
  ['stopping', true],
  ['ended', false],
])('a stored record without a phase, in the state %s, owes a save: %s', (state, owesSave) => {
  expect(toInheritedPhase({ state }, 'boot')).toMatchObject({ owesSave, saveToken: null });
});
