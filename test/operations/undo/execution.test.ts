// What an undo reports when another client writes its files at the same time.
import { describe, expect, it, vi } from 'vitest';
import { applySteps } from '../../../src/operations/files/steps.ts';
import { planTransfer } from '../../../src/operations/files/transfer.ts';
import { UndoExecution } from '../../../src/operations/undo/execution.ts';
import { useSite } from './site.ts';

const site = useSite();
const { path } = site;

/** Undoes a move of `old` to `new`. `interfere` runs just before the first transaction. */
async function undoMove(interfere) {
  await site.write({ 'old/a': '1', 'old/b': '2' });
  const move = async (user) => {
    const ends = { source: path('old'), target: path('new') };
    const plan = await planTransfer(user, {
      ...ends,
      isDirectory: true,
      isMove: true,
      ifAbsent: true,
    });
    await applySteps(user, plan.readSteps(), { name: 'the move', resumeAdvice: '' });
  };
  const { plan } = await site.plan({ change: await site.change(move, { action: 'mv' }) });
  vi.spyOn(site.user, 'transact').mockImplementationOnce(async (transaction) => {
    await interfere(plan);
    return site.user.transact(transaction);
  });
  const execution = new UndoExecution(plan);
  await execution.apply(site.user, { resumeAdvice: '' });
  return execution;
}

describe('an undo of a move', () => {
  it('reports no conflict if the same undo overtakes it', async () => {
    const execution = await undoMove((plan) =>
      new UndoExecution(plan).apply(site.program, { resumeAdvice: '' }),
    );
    expect(execution.listPaths('conflict', 'lastCopy')).toEqual([]);
    expect(execution.listPaths('alreadyUndone')).toEqual([path('old/a'), path('old/b')]);
    expect(await site.read()).toEqual({ 'old/a': '1', 'old/b': '2' });
  });

  it('deletes the copy of a file that has returned, and keeps that of an overwritten one', async () => {
    const execution = await undoMove(() => site.write({ 'old/a': '1', 'old/b': 'other' }));
    expect(execution.listPaths('conflict', 'lastCopy')).toEqual([path('old/b'), path('new/b')]);
    expect(await site.read()).toEqual({ 'old/a': '1', 'old/b': 'other', 'new/b': '2' });
  });
});
