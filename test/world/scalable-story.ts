/** Registers a test that plays a story on the stage of a scalable topic. */
import { it } from 'vitest';
import type { TopicSettings } from '../../src/index.js';
import { onModels } from './on-model.js';
import { stageOf } from './scalable-stage.js';

export const ACTIVE = { active: 'east' };
export const REFUSAL = /^10 messages .* on east without evidence .* Nothing was changed/;

/**
 * Both clusters begin with a backlog of 10 messages. If the settings sync from `east`, isthmus creates the subscription on `west`.
 * Otherwise `west` has it already.
 */
export function story(
  title: string,
  { isPrepared, ...settings }: Partial<TopicSettings> & { readonly isPrepared?: boolean },
  script: (stage: ReturnType<typeof stageOf>) => Promise<void>,
) {
  it(title, { timeout: 120_000 }, () =>
    onModels({ east: {}, west: {} }, async (brokers) => {
      const stage = stageOf(brokers, { isPrepared: isPrepared ?? settings.active !== 'east' });
      await stage.start(settings);
      await stage.east.send(10);
      await script(stage);
    }),
  );
}
