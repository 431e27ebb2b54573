import { decodeUtf8, unlimitedBudget } from '../../../../../src/base/index.ts';
import type { Host } from '../../../../../src/io/interfaces/index.ts';
import { getNodeHealth } from '../../../../../src/server/api/rpc/common/health.ts';
import { listObstacles } from '../../../../../src/server/api/rpc/common/obstacles.ts';
import { MemoryAccount } from '../../../../../src/server/api/rpc/memory/account.ts';
import {
  LiveView,
  type WebMessage,
  type WebSink,
  type WebStream,
} from '../../../../../src/server/api/web/index.ts';
import { Scheduler } from '../../../../../src/server/node/index.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { strictErrors } from '../../../../support/internal-errors.ts';
import { FakeNode } from '../../rpc/support/fake-node.ts';
import { silentLogger } from '../../rpc/support/silent.ts';

type Kind = WebMessage['kind'];
type Of<K extends Kind> = Extract<WebMessage, { kind: K }>;

/** A page without a browser, which records the messages that it receives. */
export class FakePage {
  readonly told: WebMessage[] = [];
  frames = 0;
  readonly stream: WebStream;
  unsentBytes = 0;
  freeMemoryBytes = Infinity;
  /** The amount that each frame adds to `unsentBytes`. */
  frameBytes = 0;
  closedFor: string | null = null;

  constructor(live: LiveView, node: FakeNode) {
    const sink: WebSink = {
      send: (frame) => {
        this.frames += 1;
        this.unsentBytes += this.frameBytes;
        this.told.push(...(JSON.parse(decodeUtf8(frame)) as WebMessage[]));
      },
      unsentBytes: () => this.unsentBytes,
      hasMemoryFor: (bytes) => bytes <= this.freeMemoryBytes,
      setQueuedBytes: () => {},
      close: (reason) => {
        this.closedFor = reason;
      },
    };
    this.stream = live.open(sink, node);
  }

  ask(request: object): void {
    this.stream.onMessage(JSON.stringify(request));
  }

  hello(from: number | null = null, cluster: string | null = null): void {
    this.ask({ kind: 'hello', from, cluster });
  }

  all<K extends Kind>(kind: K): Of<K>[] {
    return this.told.filter((message): message is Of<K> => message.kind === kind);
  }

  last<K extends Kind>(kind: K): Of<K> {
    const found = this.all(kind).at(-1);
    if (found === undefined) throw new Error(`the page received no "${kind}" message`);
    return found;
  }

  forget(): void {
    this.frames = 0;
    this.told.length = 0;
  }
}

/** A single fake node with a live view and a fake clock. */
export class LiveViewFixture {
  readonly node = new FakeNode();
  readonly clock = new FakeClock();
  readonly memory = new MemoryAccount({
    budget: unlimitedBudget.clients,
    clock: this.clock,
    logger: silentLogger,
    errors: strictErrors,
  });
  readonly live: LiveView;

  constructor(host: Host | null = null) {
    this.live = new LiveView({
      errors: strictErrors,
      scheduler: new Scheduler(this.clock),
      memory: this.memory,
      node: this.node,
      clock: this.clock,
      health: (isForOperator) => getNodeHealth(this.node, host, new Map(), isForOperator),
      obstacles: () => listObstacles(this.node, null),
      address: () => '127.0.0.1:8046',
      version: 'test',
      saveSeconds: null,
    });
    this.live.start();
  }

  page(from: number | null = null, cluster: string | null = null): FakePage {
    const page = new FakePage(this.live, this.node);
    page.hello(from, cluster);
    return page;
  }

  /** Advances the clock. */
  pass(ms = 50): Promise<void> {
    return this.clock.advance(ms);
  }
}
