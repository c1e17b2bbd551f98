/** A first start beside the last release, and from the cursors of 0.10.0, which lack the field `firstStart`. */
import { join } from 'node:path';
import type { createReplicator } from 'isthmus';
import { formatCursor, parseCursor } from 'isthmus/core';
import { beforeAll, describe, expect, it } from 'vitest';
import { installRelease, LAST_RELEASE, type Release } from '../../scripts/releases.js';
import type { CursorStore } from '../../src/supervisor/ports/index.js';
import { OldTopicStage, type StageOptions } from '../supervisor/runtime/recovery/old-topic-stage.js';

const MESSAGES = 10;

interface Version {
  readonly create: typeof createReplicator;
  readonly cursors: (port: CursorStore) => CursorStore;
}

async function versionOf(release: Release): Promise<Version> {
  const home = join(await installRelease(release), 'node_modules/isthmus');
  const core: typeof import('isthmus/core') = await import(join(home, 'dist/core/index.js'));
  const text = (json: object) => JSON.parse(JSON.stringify(json));
  // Each side reads the JSON of the other.
  const cursors = (port: CursorStore): CursorStore => ({
    load: async () =>
      new Map(Array.from(await port.load(), ([id, one]) => [id, core.parseCursor(text(formatCursor(one)))])),
    write: (records) =>
      port.write(new Map(Array.from(records, ([id, one]) => [id, one && parseCursor(text(core.formatCursor(one)))]))),
  });
  return { create: (await import(join(home, 'dist/index.js'))).createReplicator, cursors };
}

let released: Version;
let withoutFirstStart: Version;

beforeAll(async () => {
  [released, withoutFirstStart] = [await versionOf(LAST_RELEASE), await versionOf('d57dfed1')];
}, 300_000);

describe.each<StageOptions>([
  { remote: 'resting', isShared: true },
  { remote: 'readBack', isShared: true },
  { remote: 'readBack', isShared: false },
])('with %o, each message is stored once', (options) => {
  function oldTopics(seed = 1): OldTopicStage {
    const stage = new OldTopicStage({ ...options, seed });
    stage.age(stage.source, 9, MESSAGES);
    stage.age(stage.remote, 3, 1);
    return stage;
  }

  async function expectEachOnce(stage: OldTopicStage): Promise<void> {
    await stage.replicated();
    expect(stage.copies).toEqual(stage.all);
  }

  it.each([1, 35, 65])(
    'if the last release and this one take turns, each after %i further copies and a crash',
    async (copies) => {
      for (const turns of [
        [released, {}],
        [{}, released],
      ]) {
        const stage = oldTopics(copies);
        for (const [i, version] of turns.entries()) {
          const { process } = stage.start(version);
          await stage.until(() => stage.copies.length >= Math.min(stage.written, (i + 1) * copies), 3);
          process.die();
          await stage.timeline.advance(100);
        }
        stage.start(turns[0]);
        await expectEachOnce(stage);
      }
    },
  );

  it.each([1, 35, 65])(
    'if this release continues from the cursors that 0.10.0 has left after %i copies',
    async (copies) => {
      const stage = oldTopics(copies);
      const { process } = stage.start(withoutFirstStart);
      await stage.until(() => stage.copies.length >= copies, 3);
      process.die();
      await stage.timeline.advance(100);
      stage.start();
      await expectEachOnce(stage);
    },
  );

  it.each([1, 2, 3])('if the last release and this one start together (seed %i)', async (seed) => {
    const stage = oldTopics(seed);
    stage.start(released);
    stage.start();
    await expectEachOnce(stage);
  });

  it.each(['kept', 'lost'])(
    'if the first sends of the last release arrive after the next start, and its cursors are %s',
    async (fate) => {
      const stage = oldTopics();
      const inFlight: (() => void)[] = [];
      const { process } = stage.start({ ...released, onSend: (forward) => inFlight.push(forward) });
      await stage.until(() => inFlight.length >= MESSAGES);
      process.die();
      await stage.timeline.advance(100);
      if (fate === 'lost') await stage.loseCursors();
      stage.start();
      await stage.timeline.advance(2_000);
      expect(stage.copies).toEqual([]);
      for (const forward of inFlight) forward();
      await expectEachOnce(stage);
    },
  );
});
