import type { Page } from 'playwright-core';
import { decodeRequests, encodeReplies } from '../../../src/protocol/native/index.ts';

/** `lose` forwards the request, and closes the connection in place of its reply. */
type Fate = 'forward' | 'lose' | 'reject';
type Rule = { kind: string; skipCount: number; decide: () => Fate | Promise<Fate> };

/** The page also surveys the programs on a timer, so the check of a change has a kind of its own. */
const toKind = (request): string => (request.isOffer ? 'offer' : request.kind);

/** Passes on the native requests of a page, and lets a test interfere. Call it before the page loads. */
export async function interceptRequests(page: Page) {
  const rules: Rule[] = [];
  const kinds: string[] = [];
  await page.routeWebSocket(/\$client/, (socket) => {
    const server = socket.connectToServer();
    let [isHello, isLosing, queue] = [true, false, Promise.resolve()];
    server.onMessage((message) =>
      isLosing ? void Promise.all([socket.close(), server.close()]) : socket.send(message),
    );
    const handle = async (message: Buffer) => {
      const requests = isHello ? [] : decodeRequests(message);
      isHello = false;
      kinds.push(...requests.map(toKind));
      const request = requests.find((each) => toKind(each) === rules[0]?.kind);
      const fate = request && rules[0].skipCount-- === 0 ? await rules.shift().decide() : 'forward';
      isLosing ||= fate === 'lose';
      if (fate !== 'reject') return server.send(message);
      const error = {
        kind: 'error',
        tag: request.tag,
        code: 'ERR_QUOTA_EXCEEDED',
        detail: 'the test rejects it',
        effect: 'none',
        leaderAddress: null,
        oldest: null,
        revision: null,
      };
      socket.send(Buffer.from(encodeReplies([error])));
    };
    socket.onMessage((message) => {
      queue = queue.then(() => handle(message));
    });
  });
  return {
    count: (kind: string) => kinds.filter((each) => each === kind).length,
    /** Decides the fate of one later request, after `skipCount` others of its kind. */
    once: (kind: string, decide: Rule['decide'], skipCount = 0) =>
      void rules.push({ kind, skipCount, decide }),
  };
}
