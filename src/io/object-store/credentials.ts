// Fetches credentials with AWS's own chain of providers, which caches and renews them.
import { setTimeout as pause } from 'node:timers/promises';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { FetchHttpHandler } from '@smithy/fetch-http-handler';
import { ClusterError, limits, showFileName, trimBlanks } from '../../base/index.ts';
import { readProfile } from './profile.ts';
import { classifyNetworkError } from './s3-failure.ts';
import { storeRefusedError, storeUnreachableError } from './store-errors.ts';
import type { Fetch } from './web.ts';

type Provider = ReturnType<typeof defaultProvider>;

export type Credentials = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
  /** AWS's name for where the credentials were found, for error messages. */
  readonly source: string;
  readonly provider: Provider;
};

export class CredentialSource {
  readonly #createProvider: () => Provider;
  #provider: Provider;

  /** `send` makes the requests to STS and SSO. */
  constructor(region: string, send: Fetch) {
    const requestHandler = new FetchHttpHandler({ customFetch: toCustomFetch(send) });
    this.#createProvider = () =>
      defaultProvider({
        // As in the AWS command line, keys in the environment then take precedence over AWS_PROFILE.
        profile: '',
        ignoreCache: true,
        // `S3Client` retries.
        clientConfig: { requestHandler, maxAttempts: 1 },
        parentClientConfig: { region },
      });
    this.#provider = this.#createProvider();
  }

  /** @throws ERR_STORE_REFUSED, ERR_STORE_UNREACHABLE */
  async get(): Promise<Credentials> {
    const provider = this.#provider;
    const timer = new AbortController();
    // The library would wait for a `credential_process` indefinitely.
    const found = await Promise.race([
      provider().catch(rethrowAsStoreError),
      pause(limits.storeCredentialsMs, null, timer),
    ]).finally(() => timer.abort());
    if (found === null) throw storeUnreachableError(`${failed}: the provider does not respond`);
    const source = Object.keys(Reflect.get(found, '$source') ?? {}).join(', ');
    if (!/CREDENTIALS_(PROFILE|PROCESS|ENV_VARS\b)/.test(source)) await checkNoProfileWasSkipped();
    return {
      accessKeyId: trimBlanks(found.accessKeyId),
      secretAccessKey: trimBlanks(found.secretAccessKey),
      sessionToken: trimBlanks(found.sessionToken ?? ''),
      source,
      provider,
    };
  }

  /** Renews the credentials after the store rejected `old`. Returns true if they changed. */
  async renewAfterRejection(old: Credentials): Promise<boolean> {
    if (this.#provider === old.provider) this.#provider = this.#createProvider();
    const { secretAccessKey, sessionToken } = await this.get();
    return secretAccessKey !== old.secretAccessKey || sessionToken !== old.sessionToken;
  }
}

const failed = 'cannot fetch S3 credentials';

/** The library goes on to the machine's role if a profile fails, and that is another identity. */
async function checkNoProfileWasSkipped(): Promise<void> {
  const [name, settings] = [process.env['AWS_PROFILE'], Object.keys(await readProfile())];
  if (name && settings.length === 0)
    throw storeRefusedError(
      `${failed}: the profile "${name}" in AWS_PROFILE is not in ~/.aws/config; correct or unset it`,
    );
  const source = settings.find((key) => /^(credential_process|role_arn|sso_account_id)$/.test(key));
  if (source !== undefined)
    throw storeRefusedError(
      `${failed}: the ${source} of the profile "${name || 'default'}" gave none; correct or remove it`,
    );
}

const toCustomFetch =
  (send: Fetch): typeof fetch =>
  async (input) => {
    const request = new Request(input);
    const { method, headers, url } = request;
    const body = request.body && (await request.arrayBuffer());
    const signal = AbortSignal.timeout(limits.storeCredentialsMs);
    return send(url, { method, headers, body, signal, redirect: 'manual' }).catch(
      (error: unknown) => {
        if (error instanceof ClusterError) throw error;
        const { code, message } = classifyNetworkError(error);
        throw new ClusterError(code, `${failed} from ${new URL(url).host}: ${message}`);
      },
    );
  };

type ProviderError = Error & { path?: string; $metadata?: { httpStatusCode?: number } };

function rethrowAsStoreError(error: ProviderError): never {
  if (error instanceof ClusterError) throw error;
  const { name, message, path = '', $metadata } = error;
  const status = $metadata?.httpStatusCode ?? 0;
  // The name of a token's file may be a pasted token, so the error is not attached as the cause.
  const reason = `${failed}: ${name}: ${message.replace(path, () => path && showFileName(path))}`;
  if (status >= 500 || status === 429 || name.startsWith('Throttling'))
    throw storeUnreachableError(reason);
  throw storeRefusedError(
    `${reason}; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check this user's AWS profile or this machine's role`,
  );
}
