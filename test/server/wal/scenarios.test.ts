// Runs scenario files against an in-memory disk. They show the disk operations of each step and
// what a restart recovers.
import { createPrng, logIndex, must, utf8 } from '../../../src/base/index.ts';
import type { Entry, PersistRequest, Position } from '../../../src/core/raft/index.ts';
import type { RecoveredState } from '../../../src/io/interfaces/index.ts';
import { checkDataDir, type Wal } from '../../../src/server/wal/index.ts';
import { type Directive, describeScenarios, type Handlers } from '../../support/datadriven.ts';
import {
  allKept,
  allLost,
  memoryDisk,
  randomSurvival,
  type Survival,
} from '../../support/memory-disk.ts';
import {
  at,
  entry,
  identity,
  makeHardState,
  me,
  metaAt,
  nextLoopIteration,
  open,
  other,
  persist,
  readAll,
  recordingLogger,
  textIn,
  writeSnapshot,
} from './support.ts';

const nodes = { me, other } as const;
const sizes = { segmentBytes: 16 * 1024, firstSegmentBytes: 16 * 1024, readableBytes: 0 };

class WalScenario {
  readonly #disk = memoryDisk();
  #logger = recordingLogger();
  #wal: Wal | null = null;
  #operations: string[] = [];
  #cutAfter = Number.POSITIVE_INFINITY;
  #dirtySeen = 0;
  /** The last log position, needed to build the next save. */
  #last: Position = at(0, 0);

  readonly handlers: Handlers = {
    /** `start`: opens the directory, creates an identity if there is none, and recovers. */
    start: (d) => this.#start(d),
    /**
     * `save entries=1:a,2:b term=1 [vote=me] [truncate=2] [snapshot=5:2]`: `term` and `vote` set
     * the hard state.
     */
    save: (d) => this.#recorded(d, () => this.#openWal.log.save(this.#batch(d))),
    /** `snapshot 5:2 [bytes=10]`: index and term. */
    snapshot: (d) =>
      this.#recorded(d, () =>
        writeSnapshot(this.#openWal.snapshots, metaAt(...parsePosition(d.words[0])), this.#body(d)),
      ),
    /** `compact 5` */
    compact: (d) =>
      this.#recorded(d, () => this.#openWal.log.compact(logIndex(Number(d.words[0])))),
    /** `newest`: reads the whole latest snapshot. */
    newest: () => this.#newest(),
    /**
     * `crash [keep=none|all|chance|ring] [seed=1]`: `keep` selects the unsynced data that survives.
     * `ring` keeps all of it but the first sector.
     */
    crash: (d) => this.#crash(d),
    /** `cut after=3`: the power fails at the fourth operation of the next directive. */
    cut: (d) => {
      this.#cutAfter = Number(d.args.get('after'));
      return '';
    },
    /**
     * `flip log/00000001.seg at=12288`: flips one bit. `from-end=1` counts back from the last
     * non-zero byte.
     */
    flip: (d) => this.#flip(d),
    stop: async () => {
      await this.#wal?.stop();
      this.#wal = null;
      return '';
    },
    /** `remove log/00000002.seg`: durably removes a file. */
    remove: async (d) => {
      this.#disk.watch = () => {};
      await this.#disk.remove(d.words[0] ?? '');
      for (const directory of ['', 'log', 'snapshots']) await this.#disk.syncDirectory(directory);
      return '';
    },
    /** `shorten snapshots/X at=0`: truncates the file. */
    shorten: (d) => this.#shorten(d),
    /** `check`: prints the report and any disk writes, of which there should be none. */
    check: (d) => this.#check(d),
    files: () => this.#disk.paths().join('\n'),
    'set-aside': (d) => this.#recorded(d, () => this.#openWal.moveDataAside()),
  };

  get #openWal(): Wal {
    return must(this.#wal, 'the log is open');
  }

  async #start(d: Directive): Promise<string> {
    this.#logger = recordingLogger();
    const quiet = d.args.get('quiet') === 'yes';
    const result: string[] = [];
    const output = await this.#recorded(d, async () => {
      const wal = await open(this.#disk, sizes, this.#logger);
      if (wal.identity === null) {
        await wal.initialiseDirectory(identity);
        result.push('made a new node');
      }
      const recovered = await wal.recover();
      this.#wal = wal;
      this.#last = recovered.entries.at(-1) ?? recovered.snapshot;
      result.push(...formatRecovered(recovered));
    });
    const logged = this.#logger.told.filter(({ level }) => level !== 'debug');
    const lines = logged
      .filter(({ message }) => message !== 'log recovered')
      .map((t) => `${t.level}: ${t.message}`);
    const shown = quiet ? output.split('\n').filter((line) => line.startsWith('failed')) : [output];
    return [...shown, ...lines, ...result].filter(Boolean).join('\n');
  }

  #batch(d: Directive): PersistRequest {
    const term = d.args.get('term');
    const vote = d.args.get('vote');
    const truncate = d.args.get('truncate');
    const restart = d.args.get('snapshot');
    const of = Number(d.args.get('of') ?? term ?? this.#last.term);
    const entries = (d.args.get('entries') ?? '')
      .split(',')
      .filter(Boolean)
      .map((text) => parseEntry(text, of));
    const batch = persist({
      before: truncate === undefined ? this.#last : at(Number(truncate) - 1, 0),
      hardState:
        term === undefined
          ? null
          : makeHardState(Number(term), vote === 'me' || vote === 'other' ? nodes[vote] : null),
      truncateFrom: truncate === undefined ? null : logIndex(Number(truncate)),
      entries,
      ...(restart === undefined ? {} : { snapshot: metaAt(...parsePosition(restart)) }),
    });
    this.#last = batch.lastPosition;
    return batch;
  }

  #body(d: Directive): Uint8Array {
    return utf8('s'.repeat(Number(d.args.get('bytes') ?? 10)));
  }

  /** Calls `run` and returns the disk operations that it caused. */
  async #recorded(d: Directive, run: () => Promise<void>): Promise<string> {
    const quiet = d.args.get('quiet') === 'yes';
    this.#operations = [];
    this.#disk.watch = (operation) => {
      // Skip background preparation, whose timing is not deterministic.
      if (operation.includes('prepared.part')) return;
      if (this.#cutAfter-- <= 0) throw new Error('power cut');
      this.#operations.push(operation);
    };
    const failure = await run().then(
      () => null,
      (error: unknown) => error,
    );
    for (let i = 0; i < 4; i++) await nextLoopIteration();
    const lines = quiet ? [] : this.#operations;
    const output =
      failure === null ? [] : [`failed: ${failure instanceof Error ? failure.message : failure}`];
    return [...lines, ...output].join('\n');
  }

  async #newest(): Promise<string> {
    const source = await this.#openWal.snapshots.openLatest();
    if (source === null) return 'no snapshot';
    try {
      const bytes = await readAll(source);
      return `snapshot ${source.meta.index}:${source.meta.term}, ${bytes.length} bytes`;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    } finally {
      await source.close();
    }
  }

  #crash(d: Directive): string {
    const survivals: Record<string, Survival> = {
      none: allLost,
      all: allKept,
      random: randomSurvival(createPrng(Number(d.args.get('seed') ?? 1))),
      ring: (what) => (what === 'sector' && this.#dirtySeen++ === 0 ? 'lost' : 'kept'),
    };
    this.#dirtySeen = 0;
    this.#disk.crash(
      must(survivals[d.args.get('keep') ?? 'none'], 'keep=none, all, random or ring'),
    );
    this.#cutAfter = Number.POSITIVE_INFINITY;
    this.#wal = null;
    return '';
  }

  async #shorten(d: Directive): Promise<string> {
    this.#disk.watch = () => {};
    const file = must(await this.#disk.open(d.words[0] ?? '', 'write'), 'the file exists');
    await file.truncate(Number(d.args.get('at')));
    await file.sync();
    await file.close();
    return '';
  }

  async #check(d: Directive): Promise<string> {
    const lines: string[] = [];
    const output = await this.#recorded(d, async () => {
      const { verdict, last, vows, problems } = await checkDataDir(this.#disk);
      const end = last === null ? '' : `, log through ${last.index}:${last.term}`;
      const doubt = vows?.suspect ?? null;
      const suspect = doubt === null ? '' : `, suspect ${doubt.index}:${doubt.term}`;
      lines.push(`${verdict}${end}${suspect}`);
      for (const { file, offset, expected, found: result, means } of problems) {
        lines.push(`${file} at ${offset}: expected ${expected}, found ${result}`, `  ${means}`);
      }
    });
    return [output, ...lines].filter(Boolean).join('\n');
  }

  #flip(d: Directive): string {
    const path = d.words[0] ?? '';
    const fromEnd = d.args.get('from-end');
    const bytes = this.#disk.peek(path);
    const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
    const offset = fromEnd === undefined ? Number(d.args.get('at')) : end - Number(fromEnd);
    this.#disk.rot(path, offset);
    return '';
  }
}

/** Parses an entry: `3:x*100` has index 3 and a body of 100 x's. */
function parseEntry(text: string, of: number): Entry {
  const [index = '', body = ''] = text.split(':');
  const [unit = '', times = '1'] = body.split('*');
  return entry(Number(index), of, unit.repeat(Number(times)));
}

function parsePosition(text = ''): [number, number] {
  const [index, term] = text.split(':').map(Number);
  return [index ?? 0, term ?? 0];
}

function formatRecovered(result: RecoveredState): string[] {
  const { hardState, bootNumber, snapshot, entries, suspect } = result;
  const vote = hardState.votedFor === null ? 'none' : hardState.votedFor === me ? 'me' : 'other';
  const short = (one: Entry) => {
    const text = textIn(one);
    return `${one.index}/${one.term}=${text.length > 8 ? `${text[0]}*${text.length}` : text}`;
  };
  return [
    `boot ${bootNumber} term ${hardState.term} vote ${vote}`,
    ...(snapshot.index > 0 ? [`snapshot ${snapshot.index}:${snapshot.term}`] : []),
    `entries ${entries.map(short).join(' ') || 'none'}`,
    ...(suspect === null ? [] : [`suspect ${suspect.index}:${suspect.term}`]),
  ];
}

describeScenarios(
  new URL('../../scenarios/wal/', import.meta.url),
  () => new WalScenario().handlers,
);
