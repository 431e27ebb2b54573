// Names the program behind a lock's entry. Only the program's own node knows it, so a report lacks it.
import { Component } from 'preact';
import { limits } from '../../base/index.ts';
import { getJson } from '../api.ts';

/** Each request reaches every node, and a busy lock has new entries all the time. */
const intervalMs = 1000;
/** Keeps a request below the limit on its headers. */
const queryLengthMax = 6000;

const waiting = new Set<LockProgram>();
let isLoading = false;

async function loadWaiting(): Promise<void> {
  while (waiting.size > 0) {
    const batch: LockProgram[] = [];
    let query = '';
    for (const one of waiting) {
      const parameter = `&leased=${encodeURIComponent(one.props.path)}`;
      if (query !== '' && query.length + parameter.length > queryLengthMax) break;
      query += parameter;
      waiting.delete(one);
      if (batch.push(one) === limits.transactionOperationsMax) break;
    }
    // After a failure, the entry still shows its client's address.
    const textByPath = await getJson<Record<string, string>>(`/$programs?${query.slice(1)}`).catch(
      () => null,
    );
    for (const one of batch) one.setState({ text: textByPath?.[one.props.path] ?? '' });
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
