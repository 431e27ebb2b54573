// Fetches credentials from one source. A failure never leads to another source.

import type { Send } from '../http.ts';
import { readAwsFiles } from '../profile.ts';
import { storeRefusedError } from '../store-errors.ts';
import { fetchContainerRole } from './container.ts';
import { fetchInstanceRole } from './instance.ts';
import { runCredentialProcess } from './process.ts';
import { CredentialServices } from './services.ts';
import { choosePlatformSource, chooseUserSource, instance, type Source } from './sources.ts';
import { type Credentials, type Identity, refusal, toCredentials } from './values.ts';

export class CredentialFetcher {
  readonly #services: CredentialServices;
  readonly #timeoutMs: number;
  /** Set once the settings have named a source, or the instance's role has worked. */
  #source: Source | null = null;

  /** `send` makes the requests to STS and SSO. */
  constructor(region: string, send: Send, timeoutMs: number) {
    this.#services = new CredentialServices(region, send, timeoutMs);
    this.#timeoutMs = timeoutMs;
  }

  /** @throws ERR_STORE_REFUSED, ERR_STORE_UNREACHABLE */
  async fetch(): Promise<Credentials> {
    const { problems: unreadable, sections } = await readAwsFiles();
    // An operator may edit the profile, as to rotate its keys. If it vanishes, its last settings apply.
    this.#source = chooseUserSource(process.env, sections) ?? this.#source;
    if (this.#source !== null) return this.#fetchFrom(this.#source);
    const problems = unreadable.map(({ path, reason }) => `cannot read ${path} (${reason})`);
    if (unreadable.some(({ isOptional }) => !isOptional))
      throw refusal("AWS's files", `${problems.join('; ')}; correct or remove the file`);
    this.#source = choosePlatformSource(process.env);
    return this.#source === null ? this.#tryInstanceRole(problems) : this.#fetchFrom(this.#source);
  }

  async #tryInstanceRole(problems: readonly string[]): Promise<Credentials> {
    const isExpected = Boolean(process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT']);
    const identity = await fetchInstanceRole(
      instance.name,
      process.env,
      isExpected,
      this.#timeoutMs,
    );
    if (identity === null)
      throw storeRefusedError(
        `no S3 credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, create ~/.aws/credentials for this user, or assign a role to this machine${problems.map((problem) => `; ${problem}`).join('')}`,
      );
    this.#source = instance;
    return toCredentials(instance.name, identity);
  }

  async #fetchFrom(source: Source): Promise<Credentials> {
    return toCredentials(source.name, await this.#ask(source));
  }

  async #ask(source: Source): Promise<Identity> {
    switch (source.kind) {
      case 'keys':
        return source.identity;
      case 'process':
        return runCredentialProcess(source.name, source.command, this.#timeoutMs);
      case 'role':
        return this.#services.assumeRole(source, await this.#fetchFrom(source.base));
      case 'webIdentity':
        return this.#services.assumeRoleWithWebIdentity(source);
      case 'sso':
      case 'login':
        return this.#services.useLogin(source);
      case 'container':
        return fetchContainerRole(source.name, process.env, this.#timeoutMs);
      case 'instance': {
        const identity = await fetchInstanceRole(source.name, process.env, true, this.#timeoutMs);
        if (identity !== null) return identity;
        throw refusal(source.name, 'the instance has no role, or AWS_EC2_METADATA_DISABLED is set');
      }
    }
  }
}
