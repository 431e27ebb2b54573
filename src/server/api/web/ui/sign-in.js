import { getSecret } from './api.js';
import { html } from './html.js';
import { canWriteAnything, session, signIn } from './session.js';
import { Component, createRef } from './vendor/preact.js';

export class SignIn extends Component {
  state = { error: '', isBusy: false };
  /** @type {{ current: HTMLInputElement | null }} */
  field = createRef();

  componentDidMount() {
    this.field.current?.focus();
  }

  /** @param {Event} event */
  submit = async (event) => {
    event.preventDefault();
    if (this.state.isBusy) return;
    this.setState({ error: '', isBusy: true });
    const error = await signIn(this.field.current?.value ?? '');
    this.setState({ error: error ?? '', isBusy: false });
    if (error === null) this.props.onSignedIn();
    else this.field.current?.select();
  };

  render() {
    const { error, isBusy } = this.state;
    // The field has no name, so that no form submission can ever put the secret in a URL.
    return html`
      <main class="sign-in">
        <form method="post" onSubmit=${this.submit}>
          <h1>Sign in to <b>doozer</b></h1>
          <label for="secret">Secret</label>
          <input id="secret" type="password" required autocomplete="current-password" ref=${this.field}
            aria-invalid=${error !== ''} aria-describedby="secret-help" />
          <p id="secret-help" class="dim">Use your own client secret, a secret of the nodes, or NAME:PASSWORD of an etcd user. This tab remembers it until you sign out or close the tab.</p>
          <p class="message bad" role="alert">${error}</p>
          <button class="primary" aria-disabled=${isBusy}>${isBusy ? 'Signing in' : 'Sign in'}</button>
        </form>
      </main>
    `;
  }
}

/**
 * Shows who is signed in.
 * @param {{ onSignOut: () => void }} props
 */
export function Account({ onSignOut }) {
  if (getSecret() === null) return null;
  return html`
    <p class="account">
      <b>${session.facts.name}</b>
      ${!canWriteAnything() && html`<span class="dim">read-only</span>`}
      <button type="button" class="plain" onClick=${onSignOut}>Sign out</button>
    </p>
  `;
}
