// Names the program behind a lock's entry. Only the program's own node knows it, so a report lacks it.
import { Component } from 'preact';
import { loadOperations } from '../load-operations.ts';

/** Each request reaches every node, and a busy lock has new entries all the time. */
const intervalMs = 1000;

const waiting = new Set<LockProgram>();
let isLoading = false;

async function loadWaiting(): Promise<void> {
  while (waiting.size > 0) {
    const batch = [...waiting];
    waiting.clear();
    // After a failure, the entry still shows its client's address.
    const textByPath = await loadOperations()
      .then(({ readHolderNames }) => readHolderNames(batch.map(({ props }) => props.path)))
      .catch(() => null);
    for (const one of batch) one.setState({ text: textByPath?.get(one.props.path) ?? '' });
    await new Promise((resolve) => setTimeout(resolve, intervalMs));
  }
  isLoading = false;
}

/** Use the entry's token as its key. */
export class LockProgram extends Component<{ readonly path: string }, { readonly text: string }> {
  override state = { text: '' };

  override componentDidMount(): void {
    waiting.add(this);
    if (isLoading) return;
    isLoading = true;
    queueMicrotask(() => void loadWaiting());
  }

  override componentWillUnmount(): void {
    waiting.delete(this);
  }

  render() {
    return this.state.text !== '' && <bdi class="reason"> {this.state.text}</bdi>;
  }
}
