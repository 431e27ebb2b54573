// The confirmation dialog, and the notice that reports the result of an action.

import { Component, type ComponentChildren, createRef, render } from 'preact';
import { describeFailure, RequestError } from '../api.ts';
import { session } from '../session.ts';
import { requireConnection } from '../stream.ts';

const noticeMs = 6000;

export type Confirmation = {
  readonly title: string;
  /** Text or markup. If it has a field, the first one gets the focus. */
  readonly body: ComponentChildren;
  /** The label of the confirming button. */
  readonly action: string;
  /** Shows that button in red, and focuses Cancel. */
  readonly isDestructive?: boolean;
  readonly isWide?: boolean;
  /** True if the action sends nothing, so that it needs no connection. */
  readonly isLocal?: boolean;
  /**
   * Performs the action with the values of the body's fields, and returns the notice. If it throws,
   * the dialog stays open and shows why.
   */
  readonly run: (form: FormData, showProgress: (text: string) => void) => Promise<string | null>;
};

const notice = document.body.appendChild(document.createElement('div'));
notice.className = 'notice';
notice.setAttribute('role', 'status');
let noticeTimer = 0;

/** Shows a notice. One about a failure stays until it is dismissed. */
export function notify(text: string, tone: 'good' | 'bad' = 'good'): void {
  const dismiss = () => render(null, notice);
  clearTimeout(noticeTimer);
  if (tone === 'good') noticeTimer = setTimeout(dismiss, noticeMs);
  const button = tone === 'bad' && (
    <button type="button" onClick={dismiss}>
      Dismiss
    </button>
  );
  render(
    <p class={tone}>
      <span>{text}</span>
      {button}
    </p>,
    notice,
  );
}

/** Keeps an account's dialogs and notices off the sign-in form. Both are outside the page's root. */
export function hideOverlaysIfSignedOut(): void {
  notice.style.display = session.needsSecret ? 'none' : '';
  if (session.needsSecret) for (const dialog of document.querySelectorAll('dialog')) dialog.close();
}

/** Ignores the rest of the double click or held key that opened the dialog, which would confirm it unread. */
function ignoreRepeat(event: MouseEvent | KeyboardEvent): void {
  const isRepeat = 'key' in event ? event.repeat && event.key === 'Enter' : event.detail > 1;
  if (isRepeat) event.preventDefault();
}

type DialogProps = Confirmation & { readonly onClose: (isDone: boolean) => void };
type DialogState = { readonly error: string; readonly progress: string; readonly isBusy: boolean };

class Dialog extends Component<DialogProps, DialogState> {
  override state = { error: '', progress: '', isBusy: false };
  dialog = createRef<HTMLDialogElement>();
  /** A dialog may open another. */
  titleId = `dialog-title-${document.querySelectorAll('dialog').length}`;
  isRunning = false;
  isInDoubt = false;
  cluster = session.cluster;

  override componentDidMount(): void {
    const { current } = this.dialog;
    current?.showModal();
    addEventListener('keydown', this.onKey);
    const button = this.props.isDestructive ? '.cancel' : '.confirm';
    current?.querySelector<HTMLElement>(`input, select, textarea, ${button}`)?.focus();
  }

  override componentWillUnmount(): void {
    removeEventListener('keydown', this.onKey);
  }

  /** Browsers let a second Escape close a dialog whose `cancel` event is prevented, so this takes the key. */
  onKey = (event: KeyboardEvent) => {
    const isOnTop = [...document.querySelectorAll('dialog')].at(-1) === this.dialog.current;
    if (event.key !== 'Escape' || !this.isRunning || !isOnTop) return;
    event.preventDefault();
    this.setState({
      error: 'This cannot be cancelled, because the request may have reached the cluster.',
    });
  };

  submit = async (event: SubmitEvent) => {
    event.preventDefault();
    if (this.isRunning) return;
    this.isRunning = true;
    const form = new FormData(event.target as HTMLFormElement);
    this.setState({ error: '', isBusy: true });
    try {
      if (!this.props.isLocal) await requireConnection();
      // Revisions and lease ids mean something else in another cluster, so they cannot guard a write.
      if (this.cluster !== '' && this.cluster !== session.cluster)
        throw new RequestError('conflict', 'The cluster was restored or replaced in the meantime');
      const text = await this.props.run(form, (progress) => this.setState({ progress }));
      if (text !== null) notify(text);
      this.dialog.current?.close('done');
    } catch (error) {
      const earlier = this.isInDoubt ? ' The earlier attempt may have been applied.' : '';
      this.isInDoubt ||= error instanceof RequestError && error.outcome === 'unknown';
      // Signing out, or a phone's back gesture, closes a dialog even while it is busy.
      if (this.dialog.current?.open) this.setState({ error: describeFailure(error) + earlier });
      else notify(describeFailure(error), 'bad');
    }
    this.isRunning = false;
    this.setState({ isBusy: false, progress: '' });
  };

  render() {
    const { title, body, action, isDestructive, isWide, onClose } = this.props;
    const { error, progress, isBusy } = this.state;
    return (
      <dialog
        ref={this.dialog}
        class={isWide ? 'wide' : ''}
        aria-labelledby={this.titleId}
        onCancel={(event) => this.isRunning && event.preventDefault()}
        onClose={() => onClose(this.dialog.current?.returnValue === 'done')}
      >
        <form onSubmit={this.submit} onKeyDown={ignoreRepeat}>
          <h2 id={this.titleId}>{title}</h2>
          <div class="dialog-body">{typeof body === 'string' ? <p>{body}</p> : body}</div>
          <p class="message bad" role="alert">
            {error}
          </p>
          <div class="buttons">
            <span class="progress dim" role="status">
              {progress}
            </span>
            <button
              type="button"
              class="cancel"
              disabled={isBusy}
              onClick={() => this.dialog.current?.close()}
            >
              {error === '' ? 'Cancel' : 'Close'}
            </button>
            <button
              type="submit"
              class={`confirm ${isDestructive ? 'danger' : 'primary'}`}
              aria-disabled={isBusy}
              onClick={ignoreRepeat}
            >
              {action}
            </button>
          </div>
        </form>
      </dialog>
    );
  }
}

/**
 * Opens a modal dialog, and resolves when it closes: with true if the action succeeded. The focus
 * then returns to the control that opened it.
 */
export function confirmAction(confirmation: Confirmation): Promise<boolean> {
  // The account may have lost its access while the caller was reading the dialog's contents.
  if (session.needsSecret) return Promise.resolve(false);
  const root = document.body.appendChild(document.createElement('div'));
  return new Promise((resolve) => {
    const onClose = (isDone: boolean) => {
      render(null, root);
      root.remove();
      resolve(isDone);
    };
    render(<Dialog {...confirmation} onClose={onClose} />, root);
  });
}
