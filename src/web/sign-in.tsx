import { Component, createRef } from 'preact';
import { getSecret } from './api.ts';
import { canWriteAnything, session, signIn } from './session.ts';

type SignInProps = { readonly onSignedIn: () => void };
type SignInState = { readonly error: string; readonly isBusy: boolean };

export class SignIn extends Component<SignInProps, SignInState> {
  override state = { error: '', isBusy: false };
  field = createRef<HTMLInputElement>();

  override componentDidMount(): void {
    this.field.current?.focus();
  }

  submit = async (event: Event) => {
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
    return (
      <main class="sign-in">
        <form method="post" onSubmit={this.submit}>
          <h1>
            Sign in to <b>doozer</b>
          </h1>
          <label for="secret">Secret</label>
          <input
            id="secret"
            type="password"
            required
            autocomplete="current-password"
            ref={this.field}
            aria-invalid={error !== ''}
            aria-describedby="secret-help"
          />
          <p id="secret-help" class="dim">
            Use your own client secret, a secret of the nodes, or NAME:PASSWORD of an etcd user.
            This tab remembers it until you sign out or close the tab.
          </p>
          <p class="message bad" role="alert">
            {error}
          </p>
          <button type="submit" class="primary" aria-disabled={isBusy}>
            {isBusy ? 'Signing in' : 'Sign in'}
          </button>
        </form>
      </main>
    );
  }
}

type AccountProps = { readonly onSignOut: () => void };

/** Shows who is signed in. */
export function Account({ onSignOut }: AccountProps) {
  if (getSecret() === null) return null;
  return (
    <p class="account">
      <b>{session.facts.name}</b>
      {!canWriteAnything() && <span class="dim">read-only</span>}
      <button type="button" class="plain" onClick={onSignOut}>
        Sign out
      </button>
    </p>
  );
}
