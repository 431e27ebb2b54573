// Gets credentials from STS, SSO and AWS's sign-in service, with the SDK's provider for each.
import { fromLoginCredentials } from '@aws-sdk/credential-provider-login';
import { fromSSO } from '@aws-sdk/credential-provider-sso';
import {
  getDefaultRoleAssumer,
  getDefaultRoleAssumerWithWebIdentity,
} from '@aws-sdk/nested-clients/sts';
import { FetchHttpHandler } from '@smithy/fetch-http-handler';
import { ClusterError, errorMessage, limits } from '../../../base/index.ts';
import { readEndpointSettings } from '../endpoint.ts';
import { readResponseBody, type Send } from '../http.ts';
import { expandHome, readProfile } from '../profile.ts';
import { classifyNetworkError, isTransientStatus } from '../s3-failure.ts';
import type { Source } from './sources.ts';
import { readTokenFile } from './token-file.ts';
import { type Credentials, type Identity, outage, refusal } from './values.ts';

type SourceOf<Kind> = Extract<Source, { readonly kind: Kind }>;
type RequestFailure = { readonly reason: string; readonly isTransient: boolean };

/** For this long after a failed refresh, the SDK reports an SSO token as expired without a request. */
const ssoRefreshPauseMs = 30_000;

/** Each method throws ERR_STORE_REFUSED or ERR_STORE_UNREACHABLE. */
export class CredentialServices {
  readonly #region: string;
  readonly #send: Send;
  readonly #timeoutMs: number;
  /** How the latest request failed. The SDK's errors for SSO do not say. */
  #failure: (RequestFailure & { readonly atMs: number }) | null = null;

  constructor(region: string, send: Send, timeoutMs: number) {
    this.#region = region;
    this.#send = send;
    this.#timeoutMs = timeoutMs;
  }

  async assumeRole(source: SourceOf<'role'>, base: Credentials): Promise<Identity> {
    const { external_id: externalId, duration_seconds: duration } = source.settings;
    const { accessKeyId, secretAccessKey, sessionToken } = base;
    const sts = await this.#readStsConfig();
    // An assumer retains its first credentials, so each call needs a new one.
    return this.#call(source.name, (config) =>
      getDefaultRoleAssumer({ ...config, ...sts })(
        { accessKeyId, secretAccessKey, sessionToken },
        {
          ...toRoleParameters(source),
          ExternalId: externalId || undefined,
          DurationSeconds: Number.parseInt(duration || '3600', 10),
        },
      ),
    );
  }

  async assumeRoleWithWebIdentity(source: SourceOf<'webIdentity'>): Promise<Identity> {
    const token = await readTokenFile(source.name, source.tokenFile);
    const sts = await this.#readStsConfig();
    return this.#call(source.name, (config) =>
      getDefaultRoleAssumerWithWebIdentity({ ...config, ...sts })({
        ...toRoleParameters(source),
        WebIdentityToken: token,
      }),
    );
  }

  /** The SDK would look for these settings without `AWS_DEFAULT_PROFILE`, and with its own parser. */
  async #readStsConfig() {
    const settings = readEndpointSettings('sts', process.env, await readProfile());
    return {
      region: this.#region,
      ...(settings.endpoint !== null && { endpoint: settings.endpoint }),
      ignoreConfiguredEndpointUrls: true,
      useFipsEndpoint: settings.usesFips,
      useDualstackEndpoint: settings.usesDualStack,
    };
  }

  useLogin({ kind, name, profile }: SourceOf<'sso' | 'login'>): Promise<Identity> {
    const createProvider = kind === 'sso' ? fromSSO : fromLoginCredentials;
    // The SDK does not expand `~` when it looks for an `sso-session`.
    const configFilepath = expandHome(process.env['AWS_CONFIG_FILE'] || '~/.aws/config');
    return this.#call(name, (config) =>
      createProvider({
        profile,
        clientConfig: { ...config, profile },
        configFilepath,
        ignoreCache: true,
      })(),
    );
  }

  async #call(source: string, ask: (config: ClientConfig) => Promise<Identity>): Promise<Identity> {
    const signal = AbortSignal.timeout(this.#timeoutMs);
    try {
      return await ask(createClientConfig((input) => this.#request(new Request(input), signal)));
    } catch (error) {
      const failure = this.#failure;
      const name = error instanceof Error ? error.name : '';
      const reason = `${name}: ${errorMessage(error).split('\n')[0]}`;
      if (failure !== null && performance.now() - failure.atMs < ssoRefreshPauseMs)
        throw (failure.isTransient ? outage : refusal)(source, failure.reason);
      if (/^(?:Throttling|IDPCommunicationError)/.test(name)) throw outage(source, reason);
      throw refusal(source, reason);
    }
  }

  async #request(request: Request, signal: AbortSignal): Promise<Response> {
    const { method, headers, url } = request;
    const { host } = new URL(url);
    const record = ({ reason, isTransient }: RequestFailure): void => {
      this.#failure = { reason, isTransient, atMs: performance.now() };
    };
    let isConnected = false;
    try {
      const body = request.body && (await request.bytes());
      const response = await this.#send(new URL(url), {
        method,
        headers: {
          ...Object.fromEntries(headers),
          ...(body && { 'content-length': String(body.length) }),
        },
        ...(body && { body: [body] }),
        signal,
        onConnected: () => {
          isConnected = true;
        },
      });
      const { status } = response;
      const bytes = await readResponseBody(response, limits.storeResponseBytesMax);
      this.#failure = null;
      if (isTransientStatus(status))
        record({ reason: `${host} responded with status ${status}`, isTransient: true });
      return new Response(bytes as Uint8Array<ArrayBuffer>, {
        status,
        headers: response.headers,
      });
    } catch (error) {
      const { code, message } =
        error instanceof ClusterError ? error : classifyNetworkError(error, isConnected);
      record({ reason: `${host}: ${message}`, isTransient: code === 'ERR_STORE_UNREACHABLE' });
      throw error;
    }
  }
}

const createClientConfig = (customFetch: typeof fetch) => ({
  requestHandler: new FetchHttpHandler({ customFetch }),
  // `S3Client` retries, but only the SDK's second attempt corrects a wrong clock.
  maxAttempts: 2,
  // The mode `auto` would contact the metadata service.
  defaultsMode: 'standard' as const,
});

type ClientConfig = ReturnType<typeof createClientConfig>;

const toRoleParameters = ({ roleArn, sessionName }: SourceOf<'role' | 'webIdentity'>) => ({
  RoleArn: roleArn,
  RoleSessionName: sessionName || `doozer-${process.pid}`,
});
