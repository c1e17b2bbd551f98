/** Every command that the program suggests, pasted into `sh` for a topic whose name a shell would misread. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { leftovers } from '../../../src/pulsar/adapter/check/leftovers.js';
import { storeOf } from '../../../src/pulsar/adapter/cluster/index.js';
import type { StateTopic } from '../../../src/pulsar/adapter/index.js';
import { parseCall } from '../../../src/pulsar/cli/arguments.js';
import { COMMANDS } from '../../../src/pulsar/cli/commands-and-options.js';
import { answerOperators } from '../../../src/pulsar/cli/operator-requests.js';
import { remedyText } from '../../../src/pulsar/cli/status/index.js';
import { suggester } from '../../../src/pulsar/cli/suggest.js';
import { commandFor, remedyForStop } from '../../../src/supervisor/core/health/remedies.js';
import type { StopReason } from '../../../src/supervisor/core/index.js';
import { STOP_REASONS } from '../../../src/supervisor/core/replication/index.js';
import { throughShell } from './calls.js';
import { brokers, called, clustersOf, configOf, connect, joined, topicsOf, useClusters } from './commands/operating.js';
import { replicator, segment } from './status/view.js';

useClusters();

const FILE = "/etc/my isthmus/it's $HOME.yaml";
const suggest = suggester(FILE);
const CURSOR = { session: 1, drained: false, skipped: [], checkpoints: new Map() };

describe.each(["public/default/x$(id) 'a&b'", 'public/default/x*', 'public/default/x\x1b[2J\n'])(
  'the topic %j',
  (topic) => {
    /** What a shell or a pattern could make of the name. */
    const others = ['x', 'x a&b', "x$(id) 'a&b'2"].map((name) => `public/default/${name}`);
    const place = { topic, from: 'a', to: 'b', segmentId: 0 };

    /** A process that replicates all topics. Each is paused, and holds an entry. Returns the topics that it is asked about. */
    async function running(isConfigured = true) {
      const state = connect('one').get('b') as StateTopic;
      const touched = new Set<string>();
      const held = { position: { ledgerId: 1n, entryId: 0n }, reason: 'tooLarge', message: 'too large' } as const;
      const status = () => replicator('b', [segment(0, { for: 'operator', reason: 'held', message: '' }, { held })]);
      const direction = { replicator: { status, skip: () => true }, halt: async () => {}, release: () => {} };
      const get = (name: string) => {
        touched.add(name);
        return { direction: () => direction, controller: () => undefined };
      };
      answerOperators(
        { name: 'b', state },
        { get },
        () => expect.unreachable(),
        (notice) => touched.add(notice.topic),
      );
      const prepare = async (name: string) => {
        for (const broker of brokers.values()) broker.create(`segment://${name}/0000-ffff-0`);
        await state.cursors(storeOf(name, 'a', 'b')).write(new Map([[0, CURSOR]]));
        for (const part of [undefined, 0]) await state.pause(storeOf(name, 'a', 'b'), part);
        if (isConfigured) await joined(state, name);
      };
      await Promise.all([topic, ...others].map(prepare));
      return touched;
    }

    /** Takes the command at the end of a text through `sh`, runs it, and returns the topics on which it has succeeded. */
    async function paste(text: string, config = configOf(['public/default/*'])): Promise<readonly string[]> {
      const calls = throughShell(text.slice(text.lastIndexOf(': isthmus ') + 2));
      expect(calls.map((args) => parseCall(args).config)).toEqual([FILE]);
      const { code, said } = await called(
        topicsOf(1),
        [...calls.flat(), '--json', ...(calls[0]?.[0] === 'end' ? ['--yes'] : [])],
        { config },
      );
      expect(code, said.join()).toBe(0);
      return JSON.parse(said.at(-1) ?? '').items.map((item: { readonly topic: string }) => item.topic);
    }

    const remedies = [
      ...Object.keys(STOP_REASONS).map((reason) => remedyForStop(reason as StopReason, place)),
      { remedy: 'compare', command: commandFor('verify', { topic, from: 'a', to: 'b' }) },
    ].flatMap(({ remedy, command }) => (command === undefined ? [] : [{ remedy, command }]));

    it.each(remedies)('the command $command.0 of a problem acts on that topic only', async (remedy) => {
      const isEnd = remedy.command[0] === 'end';
      const touched = await running(!isEnd);
      expect(await paste(remedyText(remedy, suggest), isEnd ? configOf(['shop/eu/orders']) : undefined)).toEqual([
        topic,
      ]);
      expect([...touched].filter((name) => name !== topic)).toEqual([]);
    });

    it('the command that isthmus check suggests for a removed topic acts on that topic only', async () => {
      await running(false);
      const config = configOf(['shop/eu/orders']);
      const findings = await leftovers(clustersOf(connect('check')).get('b') ?? expect.unreachable(), config);
      const finding = findings.find((one) => one.place.topic === topic) ?? expect.unreachable();
      expect(await paste(remedyText(finding, suggest), config)).toEqual([topic]);
    });

    it('the command that isthmus resume suggests for the whole topic acts on that topic only', async () => {
      await running();
      const [args = []] = throughShell(suggest(['resume', topic, 0]));
      const { said } = await called(topicsOf(1), args);
      expect(await paste(said.join())).toEqual([topic]);
    });
  },
);

it('no source file puts a name into a command by hand', () => {
  const commands = Object.keys(COMMANDS).filter((name) => name !== 'help');
  const byHand = new RegExp(`\\bisthmus (${commands.join('|')})( [\\w-]+)* \\$\\{.*`, 'g');
  const files = readdirSync('src', { recursive: true, encoding: 'utf8' }).filter((file) => /\.(ts|html)$/.test(file));
  expect(files.flatMap((file) => readFileSync(join('src', file), 'utf8').match(byHand) ?? [])).toEqual([]);
});
