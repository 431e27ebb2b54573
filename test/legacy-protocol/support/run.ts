// Runs one conformance case against one node.
import type { Case, Step } from './cases.ts';
import { formatReplyFrame, formatRequests } from './format.ts';
import type { FrameSocket } from './frame-socket.ts';
import { type Bindings, fill, fillAnnotation, match } from './template.ts';

/** Sent at the end of a case. Any frame that arrives before its response is unexpected. */
const probe = { send: '{len} 08ffffffff07 1014', reply: '{len} 08ffffffff07 32 10 {ID:16}' };

/** Returns `null` if the case passes, otherwise the failure with its file and line. */
export async function runCase(
  item: Case,
  dial: () => Promise<FrameSocket>,
): Promise<string | null> {
  const run = new CaseRun(dial);
  let at = item.line;
  try {
    for (const group of groupSteps(item.steps)) {
      at = group[0]?.line ?? at;
      await run.take(group);
    }
    at = item.line;
    await run.expectNoMoreFrames();
    return null;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return `${item.file}:${at}: ${item.name}: ${reason}`;
  } finally {
    run.close();
  }
}

/**
 * Groups adjacent steps whose responses may arrive in any order. Every other step forms its own
 * group.
 */
function groupSteps(steps: readonly Step[]): Step[][] {
  const groups: Step[][] = [];
  for (const step of steps) {
    const last = groups.at(-1)?.[0];
    const together =
      step.kind === 'receiveAny' &&
      last?.kind === 'receiveAny' &&
      last.connection === step.connection;
    if (together) groups.at(-1)?.push(step);
    else groups.push([step]);
  }
  return groups;
}

class CaseRun {
  readonly #dial: () => Promise<FrameSocket>;
  readonly #wires = new Map<'a' | 'b', FrameSocket>();
  #bound: Bindings = new Map();

  constructor(dial: () => Promise<FrameSocket>) {
    this.#dial = dial;
  }

  async take(group: readonly Step[]): Promise<void> {
    const [step] = group;
    if (step === undefined) return;
    const wire = await this.#wire(step.connection);
    switch (step.kind) {
      case 'send':
        return this.#send(wire, step);
      case 'receive':
      case 'receiveAny':
        return await this.#receive(wire, group);
      case 'closed':
        this.#wires.delete(step.connection);
        return await expectSilentClose(wire);
    }
  }

  async expectNoMoreFrames(): Promise<void> {
    for (const wire of this.#wires.values()) {
      wire.write(fill(probe.send, this.#bound));
      const frame = await wire.frame();
      const bound = new Map([...this.#bound].filter(([name]) => name !== 'ID'));
      if (match(probe.reply, frame, bound) === null) {
        throw new Error(`unexpected frame at the end: ${formatReplyFrame(frame)}`);
      }
    }
  }

  close(): void {
    for (const wire of this.#wires.values()) wire.close();
  }

  async #wire(connection: 'a' | 'b'): Promise<FrameSocket> {
    const open = this.#wires.get(connection);
    if (open !== undefined) return open;
    const wire = await this.#dial();
    this.#wires.set(connection, wire);
    return wire;
  }

  #send(wire: FrameSocket, step: Step): void {
    const bytes = fill(step.bytes, this.#bound);
    if (step.reads !== null)
      checkAnnotation(
        'the bytes sent',
        formatRequests(bytes),
        fillAnnotation(step.reads, this.#bound),
      );
    wire.write(bytes);
  }

  async #receive(wire: FrameSocket, group: readonly Step[]): Promise<void> {
    const left = [...group];
    while (left.length > 0) {
      const frame = await wire.frame();
      const at = left.findIndex((step) => match(step.bytes, frame, this.#bound) !== null);
      const [step] = at === -1 ? [] : left.splice(at, 1);
      const bound = step === undefined ? null : match(step.bytes, frame, this.#bound);
      if (step === undefined || bound === null) {
        const expected = left.map((one) => `${one.bytes} ; ${one.reads}`).join(' or ');
        throw new Error(
          `received ${toHex(frame)} ; ${formatReplyFrame(frame)}, expected ${expected}`,
        );
      }
      this.#bound = bound;
      if (step.reads !== null)
        checkAnnotation('the reply', formatReplyFrame(frame), fillAnnotation(step.reads, bound));
    }
  }
}

async function expectSilentClose(wire: FrameSocket): Promise<void> {
  const rest = await wire.end();
  if (rest.length > 0) throw new Error(`received ${toHex(rest)} before the close`);
}

function checkAnnotation(what: string, reads: string, annotation: string): void {
  if (reads !== annotation)
    throw new Error(`${what} decoded as ${reads}, but the case says ${annotation}`);
}

const shownBytesMax = 120;
const toHex = (bytes: Uint8Array): string =>
  Buffer.from(bytes.subarray(0, shownBytesMax)).toString('hex');
