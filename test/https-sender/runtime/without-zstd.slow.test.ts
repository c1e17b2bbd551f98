import { afterEach, expect, it, vi } from 'vitest';
import * as codecs from '../../../src/platform/codecs.js';
import { until } from '../../support/until.js';
import { Stage } from './stage.js';

// Test files share their modules, so each change must be undone.
afterEach(() => void vi.restoreAllMocks());

it.each([
  ['zstd', [[expect.stringContaining('Install @foxglove/wasm-zstd')]]],
  ['none', []],
] as const)(
  'a sender without zstd sends to a remote with the compression %s, and warns only if it needs the codec',
  async (compression, warnings) => {
    vi.spyOn(codecs, 'defaultCodecs').mockResolvedValue({});
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const stage = await Stage.start({ draft: { limits: { compression } } });
    stage.parents.append(0, 'a=1');
    stage.link();
    await until(() => stage.stored().length === 1);
    expect(warn.mock.calls).toEqual(warnings);
  },
);
