import { assert, type NodeId } from '../../../src/base/index.ts';
import {
  decideMembershipStep,
  type MembershipDecision,
  type OtherMember,
  type Slot,
} from '../../../src/server/autopilot/index.ts';
import { idOf, letterOf } from '../../support/cluster.ts';
import { describeScenarios } from '../../support/datadriven.ts';

const ids = (letters: string): NodeId[] => letters.split('').map(idOf);

/**
 * The cluster state that a scenario has described so far. By default, members respond and are
 * caught up.
 */
class ClusterScenario {
  leader = idOf('A');
  voters: NodeId[] = [];
  learners: NodeId[] = [];
  parked: NodeId[] = [];
  slots: Slot[] = [];
  silentMs = new Map<NodeId, number | null>();
  quiet = new Set<NodeId>();
  lagging = new Set<NodeId>();
  markedDown = new Set<NodeId>();
  leadingForMs = 3_600_000;
  sinceChangeMs = 3_600_000;
  options = { silenceMs: 5000, minVoters: 2, promoteAfterMs: 1000 };

  others(): ReadonlyMap<NodeId, OtherMember> {
    const others = [...this.voters, ...this.learners].filter((id) => id !== this.leader);
    return new Map(others.map((id) => [id, this.other(id)]));
  }

  other(id: NodeId): OtherMember {
    const silentMs = this.silentMs.get(id);
    const isResponsive = silentMs === undefined && !this.quiet.has(id);
    const caughtUpForMs = isResponsive && !this.lagging.has(id) ? 60_000 : 0;
    return { id, silentMs: silentMs === undefined ? 20 : silentMs, isResponsive, caughtUpForMs };
  }

  decide(): MembershipDecision | null {
    const { leader, voters, learners, parked, slots, markedDown } = this;
    const { leadingForMs, sinceChangeMs: sinceVoterChangeMs } = this;
    const otherMembers = this.others();
    const members = { self: leader, voters, learners, parked, otherMembers };
    const times = { leadingForMs, sinceVoterChangeMs, transferAttempts: 0 };
    return decideMembershipStep({ ...members, slots, ...times, markedDown }, this.options);
  }
}

function formatDecision(decision: MembershipDecision | null): string {
  if (decision === null) return 'nothing';
  const reason = `\nwhy: ${decision.reason.replace(/[A-Z]{16}/g, (id) => letterOf(id))}`;
  switch (decision.kind) {
    case 'transfer':
      return `transfer to ${decision.to === null ? 'anyone' : letterOf(decision.to)}${reason}`;
    case 'markDown':
      return `mark ${letterOf(decision.id)} as down${reason}`;
    case 'clearMark':
      return `clear the mark of ${letterOf(decision.id)}${reason}`;
    case 'change':
      break;
  }
  const { change } = decision;
  switch (change.kind) {
    case 'promote':
    case 'remove':
      return `${change.kind} ${letterOf(change.id)}${reason}`;
    case 'demote':
      return `demote ${letterOf(change.id)}${change.park ? ', parked' : ''}${reason}`;
    case 'replace': {
      const rest = change.keep ? ', which stays as a spare' : ', which is removed';
      return `replace ${letterOf(change.out)}${rest}, by ${letterOf(change.in)}${reason}`;
    }
    default:
      throw new Error(`the membership controller never requests ${change.kind}`);
  }
}

/** One input line of a decision, such as `silent B seconds=6`. */
type Directive = { readonly words: readonly string[]; readonly args: ReadonlyMap<string, string> };

function parseDirective(line: string): Directive {
  const parts = line.split(' ');
  const args = parts.filter((part) => part.includes('=')).map((part) => part.split('='));
  return {
    words: parts.filter((part) => !part.includes('=')),
    args: new Map(args.map(([key = '', value = '']) => [key, value])),
  };
}

const parseDurationMs = ({ args }: Directive): number => {
  const seconds = Number(args.get('seconds') ?? 'none');
  assert(Number.isFinite(seconds), 'seconds=N is expected');
  return seconds * 1000;
};

/**
 * The directives that describe the cluster, one per line. Each stays in effect until it is
 * overridden.
 */
const directives: Record<
  string,
  (scenario: ClusterScenario, what: string, directive: Directive) => void
> = {
  // `leader A`: A is the leader
  leader: (scenario, what) => {
    scenario.leader = idOf(what);
  },
  // `voters ABC`: the voters are A, B and C
  voters: (scenario, what) => {
    scenario.voters = ids(what);
  },
  // `learners DE parked=D`: the learners in the order in which they attached, or `-` for none.
  // Parked learners are not promoted automatically.
  learners: (scenario, what, { args }) => {
    scenario.learners = what === '-' ? [] : ids(what);
    scenario.parked = ids(args.get('parked') ?? '');
  },
  // `slots 0=A 1=B 2=`, where an empty slot requests a voter
  slots: (scenario, _what, { args }) => {
    scenario.slots = [...args].map(([name, letter]) => ({
      name,
      holder: letter === '' ? null : idOf(letter),
    }));
  },
  // `silent B seconds=6` or `seconds=unknown`: the time since B last sent a message
  silent: (scenario, what, directive) => {
    const isKnown = directive.args.get('seconds') !== 'unknown';
    scenario.silentMs.set(idOf(what), isKnown ? parseDurationMs(directive) : null);
  },
  // `heard B`: B responds and is caught up
  heard: (scenario, what) => {
    scenario.silentMs.delete(idOf(what));
    scenario.quiet.delete(idOf(what));
    scenario.lagging.delete(idOf(what));
  },
  // `quiet B`: B sends messages, but has acknowledged nothing within an election timeout
  quiet: (scenario, what) => {
    scenario.quiet.add(idOf(what));
  },
  // `lags D`: D is not caught up
  lags: (scenario, what) => {
    scenario.lagging.add(idOf(what));
  },
  // `marked-down B`: the members that are marked as down, or `-` for none
  'marked-down': (scenario, what) => {
    scenario.markedDown = new Set(what === '-' ? [] : ids(what));
  },
  // `leading seconds=10`: the time since the leader was elected
  leading: (scenario, _what, directive) => {
    scenario.leadingForMs = parseDurationMs(directive);
  },
  // `since-change seconds=10`: the time since the voters last changed
  'since-change': (scenario, _what, directive) => {
    scenario.sinceChangeMs = parseDurationMs(directive);
  },
  // `options timeout=5 min-voters=2`: the controller's flags
  options: (scenario, _what, { args }) => {
    const silenceMs = Number(args.get('timeout')) * 1000;
    const minVoters = Number(args.get('min-voters'));
    assert(Number.isFinite(silenceMs + minVoters), 'timeout=N and min-voters=N are expected');
    scenario.options = { ...scenario.options, silenceMs, minVoters };
  },
};

function applyDirective(scenario: ClusterScenario, line: string): void {
  const directive = parseDirective(line);
  const [name = '', what = ''] = directive.words;
  const act = directives[name];
  assert(act !== undefined, `unknown directive "${name}"`);
  act(scenario, what, directive);
}

describeScenarios(new URL('../../scenarios/members/', import.meta.url), () => {
  const scenario = new ClusterScenario();
  return {
    // `decide`, followed by one directive per line
    decide: ({ input }) => {
      for (const line of input.split('\n')) if (line !== '') applyDirective(scenario, line);
      return formatDecision(scenario.decide());
    },
  };
});
