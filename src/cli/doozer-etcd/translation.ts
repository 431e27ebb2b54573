import { networkInterfaces } from 'node:os';
import { type EndpointUrl, parseEndpointUrl } from '../../server/daemon/config/index.ts';
import {
  describeSetting,
  type Setting,
  type Settings,
  unusableOptionError,
} from '../node-settings/setting.ts';
import { type GivenFlags, invalidValueError, type Warn } from './given.ts';

/** Builds the settings of `doozerd` from etcd's flags, on top of those from `DOOZERD_` variables. */
export class Translation {
  readonly settings: Map<string, Setting>;
  readonly warn: Warn;
  readonly #givenEtcdFlags: GivenFlags;

  constructor(given: GivenFlags, own: Settings, warn: Warn) {
    this.#givenEtcdFlags = given;
    this.settings = new Map(own);
    this.warn = warn;
  }

  flagValue(flag: string): string | undefined {
    return this.#givenEtcdFlags.get(flag)?.text;
  }

  isOn(flag: string): boolean {
    return this.flagValue(flag) === 'true';
  }

  flagLabel(flag: string): string {
    return this.#givenEtcdFlags.get(flag)?.label ?? `--${flag}`;
  }

  flagList(flag: string, byDefault = ''): string[] {
    return (this.flagValue(flag) ?? byDefault)
      .split(',')
      .map((item) => item.trim())
      .filter(Boolean);
  }

  flagUrls(flag: string, byDefault = ''): EndpointUrl[] {
    return this.flagList(flag, byDefault).map((text) => this.parseUrl(flag, text));
  }

  parseUrl(flag: string, text: string): EndpointUrl {
    const url = parseEndpointUrl(text);
    if (url !== null) return url;
    throw invalidValueError(
      { label: this.flagLabel(flag), text },
      'a URL such as http://HOST:PORT',
    );
  }

  /** Returns the flag's value, or `undefined` if it was not given. @throws CliError */
  validatedFlagValue(flag: string, pattern: RegExp, expected: string): string | undefined {
    const text = this.flagValue(flag);
    if (text === undefined || pattern.test(text)) return text;
    throw this.invalidFlagError(flag, expected);
  }

  invalidFlagError(flag: string, expected: string): Error {
    return invalidValueError(
      { label: this.flagLabel(flag), text: this.flagValue(flag) ?? '' },
      expected,
    );
  }

  unsupportedFlagError(flag: string, reason: string): Error {
    return unusableOptionError(`cannot honour ${this.flagLabel(flag)}: ${reason}`);
  }

  /**
   * Sets an option on behalf of `flag`, unless `value` is empty. If the flag was not given, the value
   * is a default, which a `DOOZERD_` variable overrides.
   */
  setOption(option: string, value: string | undefined, flag = ''): void {
    if (!value) return;
    const label = this.#givenEtcdFlags.get(flag)?.label;
    const own = this.settings.get(option);
    if (own === undefined) {
      const name = label ?? (flag ? `the default of --${flag}` : 'default');
      this.settings.set(option, { source: 'flag', name, values: [value] });
    } else if (label !== undefined) {
      throw this.unsupportedFlagError(
        flag,
        `${describeSetting(own)} sets the same option; remove one`,
      );
    }
  }
}

/** Go binds `localhost` to the IPv4 address, and `0.0.0.0` to both address families. */
export function toGoListenUrl(url: EndpointUrl): EndpointUrl {
  const hasIpv6 = (): boolean =>
    Object.values(networkInterfaces()).some((all) => all?.some(({ family }) => family === 'IPv6'));
  const address = url.address
    .replace(/^localhost:/i, '127.0.0.1:')
    .replace(/^0\.0\.0\.0:/, (ipv4) => (hasIpv6() ? '[::]:' : ipv4));
  return { ...url, address };
}
