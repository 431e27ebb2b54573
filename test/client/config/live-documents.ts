import { Documents } from '../../../src/client/config/documents.ts';
import { LiveValues } from '../../../src/client/config/live-values.ts';
import { FakeClock } from '../../support/fake-clock.ts';

/** Returns the state behind `configs`, without a cluster. */
export function createLiveDocuments(glob, schema, entriesMax) {
  const [clock, errors] = [new FakeClock(), []];
  const context = {
    path: glob,
    clock,
    nextTurn: async () => {},
    closing: new AbortController(),
    cache: null,
  };
  const subject = new Documents(context, schema);
  const onSettled = (found) => errors.push(...found.map(({ message }) => message));
  const live = new LiveValues({ ...context, subject, onSettled }, entriesMax);
  const change = (changes, through) =>
    live.acceptChanges(subject.listChanges({ changes }), { origin: 'cluster', through });
  return { change, clock, errors, live };
}
