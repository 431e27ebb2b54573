// The confirmation dialog, and the notice that reports the result of an action.
import { describeFailure, RequestError } from '../api.js';
import { html } from '../html.js';
import { session } from '../session.js';
import { Component, createRef, render } from '../vendor/preact.js';

const noticeMs = 6000;

/**
 * @typedef {object} Confirmation
 * @property {string} title
 * @property {unknown} body Text or markup. If it has a field, the first one gets the focus.
 * @property {string} action The label of the confirming button.
 * @property {boolean} [isDestructive] Shows that button in red, and focuses Cancel.
 * @property {boolean} [isWide]
 * @property {(form: FormData, showProgress: (text: string) => void) => Promise<string | null>} run
 *   Performs the action with the values of the body's fields, and returns the notice. If it throws,
 *   the dialog stays open and shows why.
 */

const notice = document.body.appendChild(document.createElement('div'));
notice.className = 'notice';
notice.setAttribute('role', 'status');
let noticeTimer = 0;

/**
 * Shows a notice. One about a failure stays until it is dismissed.
 * @param {string} text
 * @param {'good' | 'bad'} [tone]
 */
export function notify(text, tone = 'good') {
  const dismiss = () => render(null, notice);
  clearTimeout(noticeTimer);
  if (tone === 'good') noticeTimer = setTimeout(dismiss, noticeMs);
  const button = tone === 'bad' && html`<button type="button" onClick=${dismiss}>Dismiss</button>`;
  render(html`<p class=${tone}><span>${text}</span>${button}</p>`, notice);
}

/**
 * Ignores the rest of the double click or held key that opened the dialog, which would confirm it unread.
 * @param {MouseEvent | KeyboardEvent} event
 */
function ignoreRepeat(event) {
  const isRepeat = 'key' in event ? event.repeat && event.key === 'Enter' : event.detail > 1;
  if (isRepeat) event.preventDefault();
}

/** Takes a `Confirmation` and `onClose` as its props. */
class Dialog extends Component {
  state = { error: '', progress: '', isBusy: false };
  /** @type {{ current: HTMLDialogElement | null }} */
  dialog = createRef();
  isRunning = false;
  isInDoubt = false;
  cluster = session.cluster;

  componentDidMount() {
    const { current } = this.dialog;
    current?.showModal();
    const button = this.props.isDestructive ? '.cancel' : '.confirm';
    /** @type {HTMLElement | null | undefined} */
    const first = current?.querySelector(`input, select, textarea, ${button}`);
    first?.focus();
  }

  /** @param {SubmitEvent} event */
  submit = async (event) => {
    event.preventDefault();
    if (this.isRunning) return;
    this.isRunning = true;
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    this.setState({ error: '', isBusy: true });
    try {
      // Revisions and lease ids mean something else in another cluster, so they cannot guard a write.
      if (this.cluster !== '' && this.cluster !== session.cluster)
        throw new RequestError('conflict', 'The cluster was restored or replaced in the meantime');
      const text = await this.props.run(form, (/** @type {string} */ progress) =>
        this.setState({ progress }),
      );
      if (text !== null) notify(text);
      this.dialog.current?.close('done');
    } catch (error) {
      const earlier = this.isInDoubt ? ' The earlier attempt may have been applied.' : '';
      this.isInDoubt ||= error instanceof RequestError && error.outcome === 'unknown';
      // Browsers let a second Escape close a dialog even while it is busy.
      if (this.dialog.current?.open) this.setState({ error: describeFailure(error) + earlier });
      else notify(describeFailure(error), 'bad');
    }
    this.isRunning = false;
    this.setState({ isBusy: false, progress: '' });
  };

  render() {
    const { title, body, action, isDestructive, isWide, onClose } = this.props;
    const { error, progress, isBusy } = this.state;
    return html`
      <dialog ref=${this.dialog} class=${isWide ? 'wide' : ''} aria-labelledby="dialog-title"
        onCancel=${(/** @type {Event} */ event) => this.isRunning && event.preventDefault()}
        onClose=${() => onClose(this.dialog.current?.returnValue === 'done')}>
        <form onSubmit=${this.submit} onKeyDown=${ignoreRepeat}>
          <h2 id="dialog-title">${title}</h2>
          <div class="dialog-body">${typeof body === 'string' ? html`<p>${body}</p>` : body}</div>
          <p class="message bad" role="alert">${error}</p>
          <div class="buttons">
            <span class="progress dim" role="status">${progress}</span>
            <button type="button" class="cancel" disabled=${isBusy} onClick=${() => this.dialog.current?.close()}>${error === '' ? 'Cancel' : 'Close'}</button>
            <button class=${`confirm ${isDestructive ? 'danger' : 'primary'}`} aria-disabled=${isBusy} onClick=${ignoreRepeat}>${action}</button>
          </div>
        </form>
      </dialog>
    `;
  }
}

/**
 * Opens a modal dialog, and resolves when it closes: with true if the action succeeded. The focus
 * then returns to the control that opened it.
 * @param {Confirmation} confirmation
 * @returns {Promise<boolean>}
 */
export function confirmAction(confirmation) {
  const root = document.body.appendChild(document.createElement('div'));
  return new Promise((resolve) => {
    const onClose = (/** @type {boolean} */ isDone) => {
      render(null, root);
      root.remove();
      resolve(isDone);
    };
    render(html`<${Dialog} ...${confirmation} onClose=${onClose} />`, root);
  });
}
