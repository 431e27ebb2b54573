// Connects one configuration to the cluster: passes on the changes of its watch, and responds to probes.
import type { ConfigQuery, ConfigVerdict } from '../../protocol/native/index.ts';
import type { PathPrefix } from '../data/index.ts';
import { getFollowedRevision } from '../data/index.ts';
import type { LiveConfig } from './live-config.ts';
import { type ConfigClient, type ConfigReader, toEndError } from './reader.ts';
import type { ConfigSource } from './source.ts';

type FeedDeps<Value> = {
  readonly client: ConfigClient;
  readonly prefix: PathPrefix;
  readonly path: string;
  readonly source: ConfigSource<Value>;
  readonly live: LiveConfig<Value>;
  readonly reader: ConfigReader;
  readonly closing: AbortController;
};

export class ConfigFeed<Value> {
  readonly #deps: FeedDeps<Value>;

  constructor(deps: FeedDeps<Value>) {
    this.#deps = deps;
  }

  /** Passes on every change until the configuration or the client is closed. */
  async follow(): Promise<void> {
    const { client, closing, live, path, source } = this.#deps;
    try {
      for await (const followed of client.follow(source.glob, { signal: closing.signal })) {
        if (live.latest?.origin === 'cluster' && !followed.changes.some(source.isOwn)) continue;
        const files = [...followed.values()].filter(source.isOwn);
        live.accept({ files, through: getFollowedRevision(followed), origin: 'cluster' });
      }
      if (live.current === null) live.failure ??= toEndError(path, closing.signal);
      closing.abort();
    } catch (error) {
      await live.fail(error);
    }
  }

  /** Returns the program's verdict on the offered or the stored files. */
  async respond(query: ConfigQuery): Promise<ConfigVerdict> {
    const { live, prefix, reader, source } = this.#deps;
    const { files, isOffer, revision } = query;
    const offered = files.map((file) => prefix.strip(file));
    const written = offered.flatMap(({ body, path }) =>
      body === null ? [] : [{ path, body, revision }],
    );
    // A file at the configuration's own path replaces everything, so the stored files do not matter.
    if (source.findDocument(written) !== undefined) return live.judge(written);
    await reader.catchUpForProbe(query);
    const stored = live.settled?.files ?? [];
    if (!isOffer) {
      const { problem } = live.state;
      if (problem !== null) return { problem };
      // The watch of a directory does not see a file that has taken its place.
      if (stored.length === 0) return live.judge([]);
      return { problem, unread: await source.listUnread(stored) };
    }
    const replaced = new Set(offered.map(({ path }) => path));
    return live.judge([...stored.filter(({ path }) => !replaced.has(path)), ...written]);
  }
}
