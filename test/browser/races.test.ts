// @slow
// Delays each response of the editor and the dialogs in turn, while another client writes.
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { pickShare } from '../support/scale.ts';
import { until } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { navigate, TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);

const responsesMax = 100;

const read = async (path: string) => (await site.client.get(path))?.text() ?? null;
const press = (page: Page, label: string) => page.click(`#app button:text-is("${label}")`);

async function type(page: Page, text: string): Promise<void> {
  await press(page, 'Edit');
  await page.waitForSelector('#editor:focus');
  await page.keyboard.type(text);
}

/** Each action opens a dialog about the file `DIRECTORY/file`, which has two versions. */
const fileActions: Record<string, (page: Page, directory: string) => Promise<unknown>> = {
  save: async (page) => {
    await type(page, 'mine');
    await press(page, 'Review changes');
  },
  upload: async (page) => {
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press(page, 'Upload')]);
    await chooser.setFiles({ name: 'a', mimeType: 'text/plain', buffer: Buffer.from('mine') });
  },
  delete: (page) => press(page, 'Delete'),
  revert: (page) => page.click('.history li:last-child > button'),
  rename: async (page, directory) => {
    await press(page, 'Rename');
    await page.fill('dialog [name=path]', `${directory}/renamed`);
  },
  'delete a directory': async (page, directory) => {
    await page.click(`#selected h2 a[href="${directory}/"]`);
    await press(page, 'Delete directory');
    await page.fill('dialog [name=name]', directory.slice(1));
  },
};

/** Counts a page's HTTP responses and WebSocket replies, and holds one of them while another client writes. */
class Delayer {
  count = 0;
  /** Resolves once the other client has written. */
  interference: Promise<unknown> | null = null;
  #isCounting = false;
  #index = 0;
  #write: (() => Promise<unknown>) | null = null;

  async attach(page: Page): Promise<void> {
    await page.route(/\/\$(file|api|directory)/, async (route) => {
      const response = await route.fetch();
      // A write before this response is one that the dialog shows.
      this.#isCounting ||= route.request().url().includes('$file');
      await this.#pass();
      await route.fulfill({ response });
    });
    await page.routeWebSocket(/\$client/, (socket) => {
      let queue = Promise.resolve();
      socket.connectToServer().onMessage((message) => {
        const passed = this.#pass();
        queue = Promise.all([queue, passed]).then(() => socket.send(message));
      });
    });
  }

  /** Chooses the response, counted from `start` or from the page's next read of a file. */
  choose(index: number, write: () => Promise<unknown>): void {
    [this.count, this.interference, this.#isCounting] = [0, null, false];
    [this.#index, this.#write] = [index, write];
  }

  start(): void {
    this.#isCounting = true;
  }

  async stop(): Promise<void> {
    this.#write = null;
    await this.interference;
  }

  async #pass(): Promise<void> {
    if (this.#write === null || !this.#isCounting || this.count++ !== this.#index) return;
    this.interference = this.#write();
    await this.interference;
  }
}

type Race = {
  readonly urlPath: string;
  /** The file that the other client writes, and the places where its value may end up. */
  readonly paths: readonly string[];
  readonly lease?: number;
  readonly openDialog: (page: Page, delayer: Delayer) => Promise<unknown>;
};

/** A report polls while its dialog is open, so the row may change behind the dialog. */
async function openRowDialog(page: Page, delayer: Delayer, label: string): Promise<void> {
  await page.click(`.rows button:text-is("${label}")`);
  await page.waitForSelector('dialog');
  delayer.start();
  await until(() => delayer.count > 3);
}

/** Each function writes the files for one attempt, under a new name. */
const races: Record<string, (name: string) => Promise<Race>> = {
  undo: async (name) => {
    const author = await site.node.connect();
    author.admin.beginChange({ purpose: { action: 'edit' } });
    for (const file of ['file', 'other']) await author.set(`/${name}/${file}`, 'first');
    return {
      urlPath: `/${name}/`,
      paths: [`/${name}/file`],
      openDialog: async (page, delayer) => {
        await page.waitForSelector('button:text-is("Undo change")');
        delayer.start();
        await press(page, 'Undo change');
      },
    };
  },
  drain: async (name) => {
    await site.client.setJson(`/service/${name}/a`, { address: '10.0.0.1:80', static: true });
    return {
      urlPath: `/$services/${name}/`,
      paths: [`/service/${name}/a.weight`],
      openDialog: (page, delayer) => openRowDialog(page, delayer, 'Drain'),
    };
  },
  release: async (name) => {
    const lease = (await site.client.grant(600_000)).id;
    await site.client.set(`/lock/${name}`, 'first', { lease });
    return {
      urlPath: `/$locks?id=/lock/${name}`,
      paths: [`/lock/${name}`],
      lease,
      openDialog: (page, delayer) => openRowDialog(page, delayer, 'Release'),
    };
  },
};
for (const [title, action] of Object.entries(fileActions))
  races[title] = async (name) => {
    const path = `/${name}/file`;
    for (const text of ['first', 'second']) await site.client.set(path, text);
    return {
      urlPath: `${path}/`,
      paths: [path, `/${name}/renamed`],
      openDialog: async (page) => {
        await page.waitForSelector('.history li + li');
        await action(page, `/${name}`);
      },
    };
  };

describe.runIf(hasBrowser)('while another client writes', () => {
  chromium.runForTests();
  site.runForTests();

  test('a save is guarded by the revision whose diff was shown', async () => {
    await site.client.set('/guarded', 'first');
    const page = await site.open('/guarded/');
    await type(page, 'mine');
    await site.client.set('/guarded', 'theirs');
    const held = [];
    await page.route(/\$file/, (route) => held.push(route), { times: 1 });
    await press(page, 'Show the change');
    await press(page, 'Review changes');
    await page.waitForSelector('dialog .diff');
    await until(() => held.length > 0);
    await held[0].continue();
    await page.waitForSelector('.conflict');
    await page.click('dialog button:text-is("Save")');
    await page.waitForSelector('dialog', { state: 'detached' });
    expect(await read('/guarded')).toBe('theirs');
    await page.waitForSelector('.conflict:has-text("theirs")');
  });

  test.each(Object.keys(races))('%s loses no write, whichever response is late', async (title) => {
    const page = await site.open('/');
    const delayer = new Delayer();
    await delayer.attach(page);
    await page.reload();
    for (const index of pickShare([...Array(responsesMax).keys()], 3)) {
      const name = `${title.replaceAll(' ', '-')}-${index}`;
      const race = await races[title](name);
      const { lease, paths, urlPath } = race;
      await navigate(page, urlPath);
      await page.waitForFunction((text) => document.title.includes(text), name);
      delayer.choose(index, () => site.client.set(paths[0], 'theirs', { lease }));
      await race.openDialog(page, delayer);
      await page.click('dialog .confirm');
      await page.waitForFunction(
        () => document.querySelector('dialog [role=alert]')?.textContent !== '',
      );
      await delayer.stop();
      await page.keyboard.press('Escape');
      await page.waitForSelector('dialog', { state: 'detached' });
      if (delayer.interference === null) return expect(delayer.count).toBeGreaterThan(2);
      expect(await Promise.all(paths.map(read)), `response ${index}`).toContain('theirs');
    }
    expect.fail(`the action has more than ${responsesMax} responses`);
  });
});
