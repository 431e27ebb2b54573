// An unexpected exception fails one request, whether it is thrown at once or in a later callback.

import { describe, expect, it, vi } from 'vitest';
import { AssertionError } from '../../../../src/base/index.ts';
import { systemRandom } from '../../../../src/io/system/index.ts';
import type { NativeReply } from '../../../../src/protocol/native/index.ts';
import { nativeProtocol } from '../../../../src/protocol/native/index.ts';
import { Scope } from '../../../../src/server/api/rpc/auth/scope.ts';
import { ScopedViews } from '../../../../src/server/api/rpc/auth/scoped-views.ts';
import { Server } from '../../../../src/server/api/rpc/index.ts';
import { Cluster } from '../../../support/cluster.ts';
import { LegacyConversation } from './support/doozer.ts';
import { get, describe as line, NativeConversation, request, set } from './support/native.ts';
import { ServedNode } from './support/reader.ts';
import { silentLogger } from './support/silent.ts';

const boom = (): never => {
  throw new TypeError('boom');
};

describe('the native protocol', () => {
  it.each([
    ['read', get('/a'), '9 ERR_INTERNAL'],
    ['propose', set(1, '/a', 'x'), '1 ERR_OUTCOME_UNKNOWN effect=unknown'],
    ['keepAlive', request('keepAlive', { leases: [1] }), '1 ERR_INTERNAL'],
    ['waitForRevision', request('get', { path: '/a', rev: 99 }), '1 ERR_INTERNAL'],
    ['findPastEvent', request('watch', { glob: '/**' }), '1 ERR_INTERNAL'],
    ['watch', request('wait', { glob: '/**', rev: 99 }), '1 ERR_INTERNAL'],
    ['status', request('status'), '1 ERR_INTERNAL'],
    [
      'transferLeadership',
      request('transfer', { to: null }),
      '1 ERR_OUTCOME_UNKNOWN effect=unknown',
    ],
  ] as const)(
    'fails the request in which %s throws, and leaks nothing',
    async (method, req, reply) => {
      const conversation = new NativeConversation({ rethrows: false });
      conversation.ask(set(3, '/past', 'x'));
      conversation.takeReplies();
      vi.spyOn(conversation.node, method).mockImplementationOnce(boom);
      conversation.ask(req);
      await conversation.clock.advance(1);
      expect(conversation.takeReplies()).toEqual([reply]);
      expect(conversation.server.errors.counts).toEqual([['native', 1]]);
      expect([
        conversation.session.client.pendingRequestCount,
        conversation.server.waitCounter.waitCount,
      ]).toEqual([0, 0]);
      expect(conversation.ask(set(2, '/b', 'x'))).toBe('2 revision 2');
    },
  );

  it('ends the watch whose permission check throws during apply', ({ onTestFinished }) => {
    const conversation = new NativeConversation({
      rethrows: false,
      rw: 'secret',
      anonymousRead: true,
    });
    conversation.ask(request('watch', { glob: '/**' }));
    const spy = vi.spyOn(Scope.prototype, 'mayRead').mockImplementationOnce(boom);
    onTestFinished(() => spy.mockRestore());
    conversation.node.set('/a', 'x');
    expect(conversation.takeReplies()).toEqual(['1 ERR_INTERNAL']);
    expect(conversation.node.watches.size).toBe(0);
  });

  it('fails a read of a future revision if filtering it throws', ({ onTestFinished }) => {
    const conversation = new NativeConversation({
      rethrows: false,
      rw: 'secret',
      anonymousRead: true,
    });
    conversation.ask(request('get', { path: '/a', rev: conversation.node.view().revision + 1 }));
    const spy = vi.spyOn(ScopedViews.prototype, 'filter').mockImplementationOnce(boom);
    onTestFinished(() => spy.mockRestore());
    conversation.node.set('/a', 'x');
    expect(conversation.takeReplies()).toEqual(['1 ERR_INTERNAL']);
    expect(conversation.server.waitCounter.waitCount).toBe(0);
  });

  it('fails only the reply that cannot be encoded', async () => {
    const cluster = await Cluster.found();
    const node = new ServedNode(cluster);
    const client = node.client();
    await node.settle(client.set('/a', 'x'));
    const status = cluster.node('A').status();
    const broken = { ...status, raft: { ...status.raft, role: Symbol() }, id: Symbol() };
    vi.spyOn(cluster.node('A'), 'status').mockReturnValueOnce(broken as never);
    const both = await node.settle(Promise.allSettled([client.admin.status(), client.get('/a')]));
    expect(both).toMatchObject([{ reason: { code: 'ERR_INTERNAL' } }, { status: 'fulfilled' }]);
    expect(node.lines).toHaveLength(1);
  });
});

describe('the legacy protocol', () => {
  it.each([
    ['read', 'GET', 'internal error'],
    ['read', 'REV', 'internal error'],
    ['propose', 'SET', 'outcome unknown'],
    ['watch', 'WAIT', 'internal error'],
  ] as const)('fails the request when %s throws in %s', async (method, verb, detail) => {
    const conversation = new LegacyConversation();
    vi.spyOn(conversation.node, method).mockImplementationOnce(boom);
    conversation.ask(verb, verb === 'GET' ? { path: '/a' } : { path: '/a', rev: 9 });
    await conversation.clock.advance(1);
    expect(conversation.answers).toEqual([expect.stringContaining(`OTHER "${detail}`)]);
    expect(conversation.server.errors.counts).toEqual([['doozer', 1]]);
    expect(conversation.ask('REV')).toContain('rev=0');
  });
});

describe('the apply loop of a real node', () => {
  /** A session whose responder throws `error` for everything but error replies. */
  async function withBrokenResponder(error: Error) {
    const cluster = await Cluster.found();
    const server = new Server({
      ...{ node: cluster.node('A'), clock: cluster.clock, random: systemRandom() },
      ...{ logger: silentLogger, secrets: { rw: '', ro: '' } },
      nodeInfo: { address: () => 'a:1', version: 'test' },
    });
    const replies: string[] = [];
    const sendReply = (reply: NativeReply) => {
      if (reply.kind !== 'error') throw error;
      replies.push(line(reply));
    };
    const hello = { version: nativeProtocol.newest, clusterName: null, secret: '', client: 'test' };
    const { session } = server.openNativeSession(
      hello,
      { sendReply, hasCapacity: () => true },
      () => {},
    );
    const from = cluster.node('A').view().revision + 1;
    session?.handle(request('watch', { tag: 1, glob: '/a', from }));
    session?.handle(request('wait', { tag: 2, glob: '/a', rev: from }));
    session?.handle(set(3, '/a', 'x'));
    return { cluster, replies };
  }

  it('continues when a response callback throws, and reports the outcome of the applied write as unknown', async () => {
    const { cluster, replies } = await withBrokenResponder(new TypeError('boom'));
    await cluster.until(() => replies.length === 3, 'three replies');
    expect(replies.sort()).toEqual([
      '1 ERR_INTERNAL',
      '2 ERR_INTERNAL',
      '3 ERR_OUTCOME_UNKNOWN effect=unknown',
    ]);
    expect((await cluster.write('A', '/a', 'y', 0)).value).toMatchObject({
      code: 'ERR_REV_MISMATCH',
    });
  });

  it('stops when a response callback detects that the replicated state is corrupt', async () => {
    const { cluster } = await withBrokenResponder(new AssertionError('T3: a directory is counted'));
    await expect(cluster.run(1000)).rejects.toThrow('T3: a directory is counted');
  });

  it('stops when apply itself throws', async ({ onTestFinished }) => {
    const cluster = await Cluster.found();
    const node = new ServedNode(cluster);
    const client = node.client();
    await node.settle(client.revision());
    const { files } = cluster.node('A').view();
    // Only apply changes the map.
    const spy = vi.spyOn(Object.getPrototypeOf(files.native), 'with').mockImplementation(boom);
    onTestFinished(() => spy.mockRestore());
    await expect(node.settle(client.set('/a', 'x'))).rejects.toThrow('boom');
    expect(cluster.fatals).toHaveLength(1);
  });
});
