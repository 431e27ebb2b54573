import { Component } from 'preact';
import { errorMessage } from '../../base/index.ts';
import { formatPath } from '../etcd-keys.ts';
import { Link } from '../link.tsx';
import { loadOperations } from '../load-operations.ts';
import { toUrl } from '../paths.ts';

const shownPathsMax = 5;

type Props = {
  readonly filter: string;
  /** The search reads the node's history, so it waits for a click while there are other results. */
  readonly startsAtOnce: boolean;
  readonly go: (path: string) => void;
};
type State = { readonly paths: readonly string[] | null; readonly error: string };

/** Offers the history of the deleted files that match a search. Use the filter as its key. */
export class DeletedPaths extends Component<Props, State> {
  override state: State = { paths: null, error: '' };
  request: AbortController | null = null;

  override componentDidMount(): void {
    if (this.props.startsAtOnce) void this.search();
  }

  override componentWillUnmount(): void {
    this.request?.abort();
  }

  search = async () => {
    this.request = new AbortController();
    const { signal } = this.request;
    this.forceUpdate();
    try {
      this.setState({
        paths: await (await loadOperations()).findDeletedPaths(this.props.filter, signal),
      });
    } catch (error) {
      if (!signal.aborted) this.setState({ error: errorMessage(error) });
    }
  };

  renderResult() {
    const { error, paths } = this.state;
    if (this.request === null)
      return (
        <button type="button" class="plain" onClick={this.search}>
          Search deleted files
        </button>
      );
    if (error !== '') return `Cannot search the history: ${error}`;
    if (paths === null) return 'Searching the history…';
    if (paths.length === 0) return "No deleted file in this node's history matches.";
    return (
      <>
        {paths.slice(0, shownPathsMax).map((path) => (
          <div key={path}>
            <Link href={toUrl(path)} onFollow={() => this.props.go(path)}>
              History of {formatPath(path)}
            </Link>{' '}
            (deleted)
          </div>
        ))}
        {paths.length > shownPathsMax && 'Narrow the search to see earlier deletions.'}
      </>
    );
  }

  render() {
    return <div class="deleted-paths dim">{this.renderResult()}</div>;
  }
}
