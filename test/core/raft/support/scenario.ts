// The directives of the Raft scenario files, and their output format.

import { bootNumber, logIndex, term as termOf } from '../../../../src/base/index.ts';
import { describeMembership, describePosition } from '../../../../src/core/raft/describe.ts';
import type {
  Entry,
  MembershipChange,
  Message,
  Notice,
  Output,
  Position,
  Receipt,
} from '../../../../src/core/raft/index.ts';
import type { Directive, Handlers } from '../../../support/datadriven.ts';
import type { Packet, TestNode, Tuning } from './cluster.ts';
import {
  command,
  createMembership,
  createSnapshotMeta,
  elect,
  id,
  TestCluster,
} from './cluster.ts';
import { describeEntry, describeMessage } from './describe-message.ts';

class RaftScenario {
  readonly #lines: string[] = [];
  #showsMessages = false;
  readonly #tuning: Tuning = {};
  readonly #cluster: TestCluster;

  constructor() {
    this.#cluster = new TestCluster({
      tuning: this.#tuning,
      watcher: {
        delivered: (packet) => {
          if (this.#showsMessages) this.#lines.push(describePacket(packet));
        },
        output: (node, output) => this.#recordOutput(node, output),
        applied: (node, entry) => this.#recordApplied(node, entry),
      },
    });
  }

  #recordOutput({ name }: TestNode, { notices, receipts, reads }: Output): void {
    for (const notice of notices) this.#lines.push(`${name} ${describeNotice(notice)}`);
    for (const receipt of receipts) this.#lines.push(`${name} ${describeReceipt(receipt)}`);
    for (const { index } of reads) {
      this.#lines.push(`${name} ${index === null ? 'cannot read' : `may read at ${index}`}`);
    }
  }

  #recordApplied({ name }: TestNode, entry: Entry): void {
    if (entry.kind !== 'noop') this.#lines.push(`${name} applies ${describeEntry(entry)}`);
  }

  /** Returns the output recorded since the last directive. */
  #takeLines(): string {
    const lines = this.#lines.splice(0);
    return lines.length === 0 ? 'nothing' : lines.join('\n');
  }

  #first(directive: Directive): TestNode {
    return this.#cluster.node(directive.words[0] ?? '');
  }

  #change(directive: Directive, change: MembershipChange): string {
    this.#cluster.change(this.#first(directive), change);
    return this.#takeLines();
  }

  /**
   * Creates a handler that acts on the node named by the first argument and returns the recorded
   * output.
   */
  #on(act: (node: TestNode, directive: Directive) => void): (directive: Directive) => string {
    return (directive) => {
      act(this.#first(directive), directive);
      return this.#takeLines();
    };
  }

  handlers(): Handlers {
    return {
      ...this.#setupHandlers(),
      ...this.#environmentHandlers(),
      ...this.#inputs(),
      ...this.#injectionHandlers(),
      ...this.#changes(),
      ...this.#views(),
    };
  }

  #setupHandlers(): Handlers {
    const cluster = this.#cluster;
    return {
      // nodes 1 2 3 [learners=4,5] [fresh=6]: fresh nodes have an empty log and no membership.
      nodes: ({ words, args }) => {
        const learners = list(args.get('learners'));
        const base = createSnapshotMeta(createMembership(words, learners));
        for (const name of [...words, ...learners]) cluster.addNode(name, base);
        for (const name of list(args.get('fresh'))) cluster.addNode(name);
        return this.#takeLines();
      },
      // node 1 voters=1,2,3 terms=1,1,4 term=6: adds a node whose log entries have these terms.
      node: ({ words, args }) => {
        const node = cluster.addNode(
          words[0] ?? '',
          createSnapshotMeta(createMembership(list(args.get('voters')))),
        );
        const terms = list(args.get('terms')).map(Number);
        node.disk.entries = terms.map((it, i) => command(i + 1, it, `${i + 1}@${it}`));
        node.disk.hardState = { term: termOf(Number(args.get('term'))), votedFor: null };
        cluster.start(node);
        return this.#takeLines();
      },
      // limit appendEntriesMax=1: applies to nodes started afterwards.
      limit: ({ args }) => {
        const most = args.get('appendEntriesMax');
        if (most !== undefined) this.#tuning.appendEntriesMax = Number(most);
        return this.#takeLines();
      },
      // messages on|off: prints delivered messages.
      messages: ({ words }) => {
        this.#showsMessages = words[0] === 'on';
        return this.#takeLines();
      },
      // suspect 2 at=5@3: marks the node as having lost entries up to this position.
      suspect: ({ words, args }) => {
        const node = cluster.node(words[0] ?? '');
        node.disk.suspect = position(args.get('at') ?? '');
        const held = Number(args.get('held') ?? node.disk.entries.length);
        node.disk.entries = node.disk.entries.slice(0, held);
        return this.#takeLines();
      },
    };
  }

  #environmentHandlers(): Handlers {
    const cluster = this.#cluster;
    return {
      // deliver [1->2] [kind=voteReply]: delivers the matching messages in flight, but not their
      // replies.
      deliver: (directive) => {
        for (const packet of this.#pick(directive)) cluster.deliver(packet);
        return this.#takeLines();
      },
      // lose [1->2] [kind=voteReply]: drops the matching messages in flight.
      lose: (directive) => {
        for (const packet of this.#pick(directive)) cluster.lose(packet);
        return this.#takeLines();
      },
      // stabilize: delivers messages until none is in flight.
      stabilize: () => {
        cluster.stabilize();
        return this.#takeLines();
      },
      // run times=10: ticks every node, and delivers messages after each tick.
      run: ({ args }) => {
        cluster.run(Number(args.get('times')));
        return this.#takeLines();
      },
      // drop 1->3: cuts this link.
      drop: ({ words }) => {
        for (const word of words) cluster.cuts.add(word);
        return this.#takeLines();
      },
      // isolate 1: cuts all links to and from the node.
      isolate: this.#on(({ name }) => cluster.isolate(name)),
      // heal: restores all links.
      heal: () => {
        cluster.heal();
        return this.#takeLines();
      },
      // crash 2: discards the node's volatile state.
      crash: this.#on((node) => cluster.crash(node)),
      // restart 2
      restart: this.#on((node) => cluster.start(node)),
      // hold 1: the node's disk writes complete only on `persist`.
      hold: this.#on((node) => {
        node.isHeld = true;
      }),
      // persist 1: completes the pending disk write.
      persist: this.#on((node) => cluster.persist(node)),
      // release 1: disk writes complete automatically again.
      release: this.#on((node) => {
        node.isHeld = false;
        if (node.saving !== null) cluster.persist(node);
      }),
      // impatient 1: the node processes messages during a disk write, which a real driver must not
      // do.
      impatient: this.#on((node) => {
        node.stepsDuringSave = true;
      }),
      // compact 1 [keep=2]: takes a snapshot at the applied index and compacts the log.
      compact: this.#on((node, { args }) => cluster.compact(node, Number(args.get('keep') ?? 0))),
    };
  }

  #inputs(): Handlers {
    const cluster = this.#cluster;
    return {
      // tick 1 [times=5]
      tick: this.#on((node, { args }) => cluster.tick(node, Number(args.get('times') ?? 1))),
      // campaign 1: ticks the node until it campaigns.
      campaign: this.#on((node) => cluster.campaign(node)),
      // elect 1: campaigns and delivers messages until the node wins.
      elect: this.#on(({ name }) => void elect(cluster, Number(name))),
      // propose 1 x y: proposes two commands.
      propose: this.#on((node, { words, args }) => {
        const only = args.get('onlyInTerm');
        const text = words.slice(1);
        for (const word of text)
          cluster.propose(node, word, only === undefined ? null : termOf(Number(only)));
      }),
      // read 2
      read: this.#on((node) => cluster.step(node, { kind: 'read', requestId: 0 })),
      // link-closed 2 1: node 2 sees its link with 1 close.
      'link-closed': this.#on((node, { words }) =>
        cluster.step(node, { kind: 'linkClosed', peer: id(words[1] ?? '') }),
      ),
      // transfer 1 [to=2]
      transfer: this.#on((node, { args }) => {
        const to = args.get('to');
        cluster.step(node, {
          kind: 'transfer',
          requestId: 0,
          to: to === undefined ? null : id(to),
        });
      }),
    };
  }

  #injectionHandlers(): Handlers {
    return {
      // receive 3 from=1 term=2 previous=1@1 entries=2@1,3@2 [commit=1]: injects an append request.
      receive: this.#on((node, { args }) => {
        const entries = list(args.get('entries')).map((text) => {
          const { index, term } = position(text);
          return command(index, term, text);
        });
        const message: Message = {
          kind: 'appendRequest',
          term: termOf(Number(args.get('term'))),
          previous: position(args.get('previous') ?? ''),
          commit: logIndex(Number(args.get('commit') ?? 0)),
          entries,
        };
        const from = id(args.get('from') ?? '');
        this.#cluster.step(node, { kind: 'message', from, boot: bootNumber(1), message });
      }),
    };
  }

  #changes(): Handlers {
    const second = ({ words }: Directive) => id(words[1] ?? '');
    return {
      // add 1 4: asks node 1 to add node 4. promote, demote and remove take the same arguments.
      add: (d) => this.#change(d, { kind: 'add', id: second(d), address: `host${second(d)}:1` }),
      promote: (d) => this.#change(d, { kind: 'promote', id: second(d) }),
      demote: (d) =>
        this.#change(d, { kind: 'demote', id: second(d), park: d.words[2] === 'park' }),
      remove: (d) => this.#change(d, { kind: 'remove', id: second(d) }),
      // replace 1 out=3 in=4 [keep=yes]
      replace: (d) =>
        this.#change(d, {
          kind: 'replace',
          out: id(d.args.get('out') ?? ''),
          in: id(d.args.get('in') ?? ''),
          keep: d.args.get('keep') === 'yes',
        }),
    };
  }

  #views(): Handlers {
    const some = ({ words }: Directive) => {
      const all = [...this.#cluster.nodes.values()];
      return words.length === 0 ? all : all.filter(({ name }) => words.includes(name));
    };
    return {
      // state [1 2]: prints the state of each node.
      state: (d) =>
        some(d)
          .map((node) => node.raft?.describe() ?? `${node.name} crashed`)
          .join('\n'),
      // under-way: prints the messages in flight.
      'under-way': () => this.#cluster.packets.map(describePacket).join('\n') || 'nothing',
      // log [1 2]: prints the durable log of each node.
      log: (d) => some(d).map(describeDisk).join('\n'),
    };
  }

  #pick({ words, args }: Directive): Packet[] {
    const kind = args.get('kind');
    const matches = (packet: Packet) =>
      (words.length === 0 || words.includes(`${packet.from}->${packet.to}`)) &&
      (kind === undefined || packet.message.kind === kind);
    const picked = this.#cluster.packets.filter(matches);
    this.#cluster.packets = this.#cluster.packets.filter((packet) => !matches(packet));
    return picked;
  }
}

const list = (text: string | undefined): string[] =>
  text === undefined || text === '' ? [] : text.split(',');

function position(text: string): Position {
  const [index, term] = text.split('@').map(Number);
  return { index: logIndex(index ?? 0), term: termOf(term ?? 0) };
}

const describePacket = ({ from, to, message }: Packet): string =>
  `${from}->${to} ${describeMessage(message)}`;

function describeDisk({ name, disk }: TestNode): string {
  const entries = disk.entries.map(describeEntry).join(', ');
  const base = disk.snapshot.index > 0 ? `snapshot ${describePosition(disk.snapshot)}, ` : '';
  return `${name}: ${base}${entries || 'no entry'}`;
}

function describeNotice(notice: Notice): string {
  switch (notice.kind) {
    case 'role': {
      const leader = notice.leader === null ? ' without a leader' : ` of ${notice.leader}`;
      const follows = notice.role === 'follower' ? leader : '';
      return `is ${notice.role}${follows} in term ${notice.term}`;
    }
    case 'membership':
      return `has ${describeMembership(notice.membership)} at ${describePosition(notice.position)}`;
    case 'removalReported':
      return `learns from ${notice.peer} that it was removed at ${describePosition(notice.membershipAt)}`;
    case 'entriesAbandoned': {
      const reason = notice.neverReachedQuorum ? 'it never reached a quorum' : 'no voter has it';
      const after = describePosition(notice.lastKept);
      return `abandons ${describePosition(notice.lastAbandoned)} after ${after}: ${reason}`;
    }
    case 'committedConflict':
      return `is overruled by ${notice.peer}`;
    case 'soleVoterSuspect':
      return `is alone and suspect at ${describePosition(notice.suspect)}`;
  }
}

function describeReceipt(receipt: Receipt): string {
  switch (receipt.kind) {
    case 'appended':
      return `appended ${receipt.firstIndex}@${receipt.term}`;
    case 'done':
      return 'done';
    case 'refused':
      return `refused ${receipt.reason}: ${receipt.detail}`;
  }
}

/** Creates a new cluster for one scenario file. */
export const createScenarioHandlers = (): Handlers => new RaftScenario().handlers();
