import { errorMessage, internalError, Ring } from '../../../base/index.ts';
import {
  type Command,
  isLoaded,
  listValuesRead,
  type TreeState,
} from '../../../core/tree/index.ts';
import type { Values } from '../../values/index.ts';
import type { CommonDeps } from '../common.ts';
import type { ProposalWaiter } from '../types.ts';

type ProposalGateDeps = Pick<CommonDeps, 'logger'> & {
  readonly applier: { readonly state: TreeState };
  readonly values: Values;
};

type HeldProposal = {
  readonly command: Command;
  readonly waiter: ProposalWaiter;
  readonly submit: () => void;
};

/**
 * Makes a sole voter load the values that a command reads before it proposes the command. No peer
 * could repair a damaged one, so the entry would stop the node for good instead of failing one request.
 * Later proposals wait too, which keeps their order.
 */
export class ProposalGate {
  readonly #deps: ProposalGateDeps;
  readonly #held = new Ring<HeldProposal>(0);

  constructor(deps: ProposalGateDeps) {
    this.#deps = deps;
  }

  mustHold(command: Command): boolean {
    const { applier, values } = this.#deps;
    if (this.#held.firstIndex < this.#held.endIndex) return true;
    if (!values.hasValueFiles || applier.state.membership.voters.length > 1) return false;
    return !listValuesRead(applier.state, command).every(isLoaded);
  }

  hold(proposal: HeldProposal): void {
    this.#held.push(proposal);
    if (this.#held.endIndex - this.#held.firstIndex === 1) this.#submitHeldInOrder();
  }

  #submitHeldInOrder(): void {
    const { applier, values } = this.#deps;
    const held = this.#held;
    for (let next = held.at(held.firstIndex); next !== null; next = held.at(held.firstIndex)) {
      const { command, waiter, submit } = next;
      const files = listValuesRead(applier.state, command);
      if (!files.every(isLoaded)) {
        return values.load(files, (error) => {
          if (error === null) this.#submitGuarded(submit, waiter);
          else waiter.onFailed(error);
          held.shift();
          this.#submitHeldInOrder();
        });
      }
      this.#submitGuarded(submit, waiter);
      held.shift();
    }
  }

  /** Runs after a load, where an exception would stop the node instead of failing one request. */
  #submitGuarded(submit: () => void, waiter: ProposalWaiter): void {
    try {
      submit();
    } catch (error) {
      this.#deps.logger.error({ error: errorMessage(error) }, 'cannot propose a waiting write');
      waiter.onFailed(internalError('none'));
    }
  }
}
