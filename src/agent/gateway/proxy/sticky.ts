import { createHmac } from 'node:crypto';
import type { ProxiedInstance } from './instance.ts';
import type { ProxiedService } from './services.ts';

/** Pins the requests of one client to an instance. */
export type StickySession = {
  readonly isPinnedTo: (instance: ProxiedInstance) => boolean;
  /** Returns a Set-Cookie value, or `null` if the client already has this instance's cookie. */
  readonly cookieFor: (instance: ProxiedInstance) => string | null;
};

/**
 * Derives cookies from the cluster's id. All gateways of a cluster therefore agree on them, while a
 * client cannot find an address by hashing candidates.
 */
export class StickyCookies {
  readonly #readKey: () => string;
  #key = '';
  #digests = new WeakMap<ProxiedInstance | ProxiedService, string>();

  constructor(readKey: () => string) {
    this.#readKey = readKey;
  }

  createSession(
    service: ProxiedService,
    cookieHeader: string | undefined,
    isSecure: boolean,
  ): StickySession {
    const key = this.#readKey();
    if (key !== this.#key) this.#digests = new WeakMap();
    this.#key = key;
    // Each service and tag has its own cookie, because one host may route to several.
    const start = `doozer-${this.#digest(service, service.nameAndTagKey).slice(0, 8)}=`;
    const cookieOf = (instance: ProxiedInstance): string =>
      start + this.#digest(instance, `${service.name}/${instance.endpoint.address}`);
    const sent = cookieHeader
      ?.split(';')
      .map((pair) => pair.trim())
      .find((pair) => pair.startsWith(start));
    // The cookie grants nothing, so pages of other sites may send it where browsers allow that.
    const attributes = `Path=/; HttpOnly; ${isSecure ? 'Secure; SameSite=None' : 'SameSite=Lax'}`;
    return {
      isPinnedTo: (instance) => sent !== undefined && sent === cookieOf(instance),
      cookieFor: (instance) => {
        const cookie = cookieOf(instance);
        return cookie === sent ? null : `${cookie}; ${attributes}`;
      },
    };
  }

  #digest(subject: ProxiedInstance | ProxiedService, text: string): string {
    const digest =
      this.#digests.get(subject) ??
      createHmac('sha256', this.#key).update(text).digest('hex').slice(0, 24);
    this.#digests.set(subject, digest);
    return digest;
  }
}
