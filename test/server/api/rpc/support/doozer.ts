import { decodeUtf8, utf8 } from '../../../../../src/base/index.ts';
import { systemRandom } from '../../../../../src/io/system/index.ts';
import {
  type DoozerRequest,
  type DoozerResponse,
  doozerErrors,
  doozerVerbs,
  emptyDoozerRequest,
} from '../../../../../src/protocol/legacy/index.ts';
import {
  type LegacySession,
  Server,
  type ServerLimits,
} from '../../../../../src/server/api/rpc/index.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { rejectUnknownOptions } from '../../../../support/options.ts';
import { sha256 } from './accounts.ts';
import { FakeNode } from './fake-node.ts';
import { silentLogger } from './silent.ts';

export type RequestFields = {
  readonly tag?: number;
  readonly path?: string;
  readonly value?: string | Uint8Array;
  readonly offset?: number;
  readonly rev?: number;
};

export const request = (
  verb: keyof typeof doozerVerbs | null,
  req: RequestFields,
): DoozerRequest => ({
  ...emptyDoozerRequest,
  verb: verb === null ? null : doozerVerbs[verb],
  tag: req.tag ?? null,
  path: req.path ?? null,
  value: typeof req.value === 'string' ? utf8(req.value) : (req.value ?? null),
  offset: req.offset ?? null,
  rev: req.rev ?? null,
});

/** Formats the present fields in wire order: `tag=1 rev=3 value="x"`. */
export function describe(response: DoozerResponse): string {
  const { tag, flags, rev, path, value, len, errCode, errDetail } = response;
  const name = Object.entries(doozerErrors).find(([, code]) => code === errCode)?.[0];
  const fields = [
    tag !== null && `tag=${tag}`,
    flags !== null && `flags=${flags}`,
    rev !== null && `rev=${rev}`,
    path !== null && `path=${path}`,
    value !== null && `value=${JSON.stringify(decodeUtf8(value))}`,
    len !== null && `len=${len}`,
    errCode !== null && name,
    errDetail !== null && JSON.stringify(errDetail),
  ];
  return fields.filter((field) => field !== false).join(' ') || 'empty';
}

/** A legacy session on a fake node that records its responses. */
export class LegacyConversation {
  readonly node = new FakeNode();
  readonly clock = new FakeClock();
  readonly server: Server;
  readonly session: LegacySession;
  readonly answers: string[] = [];
  capacityEvents = 0;

  constructor(options: { rw?: string; ro?: string; limits?: Partial<ServerLimits> } = {}) {
    rejectUnknownOptions(options, ['rw', 'ro', 'limits']);
    this.server = new Server({
      node: this.node,
      clock: this.clock,
      random: systemRandom(),
      logger: silentLogger,
      secrets: { rw: options.rw ?? '', ro: options.ro ?? '' },
      sha256,
      nodeInfo: { address: () => '127.0.0.1:8046', version: 'test' },
      limits: options.limits ?? {},
    });
    this.session = this.server.openLegacySession(
      {
        sendResponse: (response) => this.answers.push(describe(response)),
        hasCapacity: () => true,
        dropConnection: (reason) => this.answers.push(`dropped: ${reason}`),
      },
      () => {
        this.capacityEvents += 1;
      },
    );
  }

  /** Sends one request and returns the responses that it produced synchronously. */
  ask(verb: keyof typeof doozerVerbs | null, req: RequestFields = {}): string {
    const before = this.answers.length;
    this.session.handle(request(verb, req));
    return this.answers.slice(before).join(' | ') || 'nothing';
  }
}
