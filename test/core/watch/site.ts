import { expect } from 'vitest';
import { leaseId, utf8 } from '../../../src/base/index.ts';
import { Glob } from '../../../src/core/paths/glob.ts';
import { internAuthor, newestVersion } from '../../../src/core/tree/index.ts';
import { estimateRetainedEvent } from '../../../src/core/watch/history.ts';
import {
  History,
  listHistoryBlocks,
  SavedHistoryDecoder,
  scanPastChanges,
  toHistoryEnd,
} from '../../../src/core/watch/index.ts';
import { Driver } from '../tree/driver.ts';

const ann = internAuthor('ann', '::1');
export const eventBytesMax = 8000;
export const options = {
  revisionsMax: 3,
  bytesMax: 3000,
  eventRetentionSweeps: 5,
  eventBytesMax,
  dropsRoutineFirst: true,
};

export const set = (path, size = 1, more = {}) => ({
  kind: 'set',
  path,
  body: utf8('1'.repeat(size)),
  guard: -1,
  ...more,
});
export const del = (path) => ({ kind: 'delete', path, guard: -1 });
export const count = (path) => ({ kind: 'count', path, delta: 1, guard: -1 });
export const together = (...ifTrue) => ({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });

/** A history, and a list of all events as its model. Each entry takes one second. */
export class Site {
  readonly driver = new Driver(undefined, false);
  readonly model = [];
  readonly options;
  history;
  seconds = 100;
  readonly lease;

  constructor(version = newestVersion, more = {}) {
    this.options = { ...options, ...more };
    this.history = new History(this.options);
    this.driver.found({}, { valueBytesMax: 30_000 }, version);
    this.driver.authorship = { by: ann, wallSeconds: this.seconds };
    this.lease = leaseId(
      this.driver.command({ kind: 'grant', lengthMs: 60_000, window: 0 }).state.appliedIndex,
    );
    this.history.resetTo(this.driver.state);
  }

  /** `routinePaths` matches the paths of the events that the history may omit. */
  apply(command, routinePaths = /^$/, tag = 7) {
    this.driver.authorship = { by: ann, wallSeconds: ++this.seconds };
    const { events, state } = this.driver.command(command);
    this.history.push(state, events, tag, command);
    for (const event of events) {
      const isVoid = event.kind !== 'set' && event.previous === null;
      this.model.push({
        event,
        entry: state.revision,
        tag,
        isVoid,
        isRoutine: isVoid || routinePaths.test(event.path),
      });
    }
    return state.revision;
  }

  count(times) {
    for (let i = 0; i < times; i++) this.apply(count('/n'), /./);
  }

  save() {
    const blocks = listHistoryBlocks(
      this.history,
      toHistoryEnd(this.driver.state),
      this.options.eventBytesMax,
    );
    return Array.from(blocks, ({ encode }) => encode());
  }

  restart(blocks = this.save(), expiredSeconds = 0) {
    const decoder = new SavedHistoryDecoder(
      this.driver.state,
      this.options.eventBytesMax,
      expiredSeconds,
    );
    blocks.every((block) => decoder.push(block));
    this.history = new History(this.options);
    this.history.resetTo(this.driver.state, decoder);
  }

  /** Reads all pages. `onPause` runs whenever the scan pauses. */
  read(query, onPause = () => {}) {
    const scan = scanPastChanges(this.history, {
      glob: new Glob('/**'),
      after: 0,
      allowsGaps: true,
      ...query,
    });
    let step = scan.next();
    for (; !step.done; step = scan.next()) onPause();
    const page = step.value;
    if (typeof page === 'string' || page.refusal || page.through >= this.history.current.revision)
      return page;
    const rest = this.read({ ...query, unit: 'revision', after: page.through }, onPause);
    if (typeof rest === 'string') return rest;
    const completeAfter = rest.completeAfter > rest.after ? rest.completeAfter : page.completeAfter;
    const join = (key) => [...(page[key] ?? []), ...(rest[key] ?? [])];
    return {
      ...rest,
      after: page.after,
      completeAfter,
      events: join('events'),
      busyGaps: join('busyGaps'),
      markers: join('markers'),
    };
  }

  /** Verifies that a page has every change that it claims to have, and no other. */
  verify({ after, completeAfter, events }, { isExact = true } = {}) {
    const found = new Set(events.map(({ revision }) => revision));
    const expected = this.model.filter(
      ({ event: { revision }, isRoutine, isVoid }) =>
        !isVoid &&
        revision > after &&
        (revision > completeAfter || !isRoutine || (!isExact && found.has(revision))),
    );
    expect(
      events
        .map(
          ({ file, path, previous, revision, source }) =>
            `${revision} ${path} ${file?.body ?? ''} ${previous?.file.body ?? null} ${source.tag}`,
        )
        .join('\n'),
    ).toBe(
      expected
        .map(
          ({ event: { body, path, previous, revision }, tag }) =>
            `${revision} ${path} ${body} ${previous} ${tag}`,
        )
        .join('\n'),
    );
  }
}

export const sumSizes = (events) =>
  events.reduce((sum, event) => sum + estimateRetainedEvent(event), 0);
