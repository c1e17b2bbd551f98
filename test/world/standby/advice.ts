/** The operator does what the status says, word for word: the first sentence of a remedy whose condition is true. */
import type { SupervisorStatus } from '../../../src/index.js';
import { BILLING } from '../plan/mix.js';
import type { World } from './world.js';

export interface Advice {
  readonly topic: string;
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  /** The subscription that is not covered. */
  readonly uncovered?: string | undefined;
  readonly remedy: string;
  readonly command?: readonly string[] | undefined;
}

/** Sentences that ask for nothing here: the consumers run and subscribe by themselves, and no second region is left. */
const IDLE =
  /^(if both regions need|otherwise start its consumers|check that both|settle that|first save|otherwise isthmus deletes|if no application needs|if the application belongs on \w+, (create|start) it|if this is a drill, resync when)/;

/** That of the standbys which are no mirrors, and of the subscriptions without a line. */
export function adviceIn(statuses: readonly SupervisorStatus[]): Advice[] {
  return statuses.flatMap(({ topics, problems }) => [
    ...topics.flatMap(({ topic, subscriptions }) =>
      subscriptions.flatMap(({ state, from, to, advice }) =>
        state !== 'mirror' && advice ? { topic, from, to, ...advice } : [],
      ),
    ),
    ...problems
      .filter(({ code, cause, remedy }) =>
        code === 'subscriptionNotCovered' ? cause.includes(BILLING) : remedy.endsWith('in the setting active'),
      )
      .map(({ place: { topic = '' }, cause, remedy }) => ({
        topic,
        remedy,
        uncovered: /the subscription (\S+) of/.exec(cause)?.[1],
      })),
  ]);
}

/** Returns false if no sentence applies. */
export function follow(world: World, advice: Advice): boolean {
  const sentences = advice.remedy.toLowerCase().split('. ');
  // The command is printed after the last sentence.
  return sentences.some((text, i) =>
    obey(world, text, i === sentences.length - 1 ? advice : { ...advice, command: undefined }),
  );
}

function obey(
  world: World,
  sentence: string,
  { topic, from = '', to = '', command, uncovered = BILLING }: Advice,
): boolean {
  const { operator, product, programs } = world;
  const home = world.application(topic || (world.mix.topics[0] ?? '')).home.name;
  const place =
    /(?:runs on|moved to|belongs on) (\w+),/.exec(sentence)?.[1] ?? (/is a drill/.test(sentence) ? from : home);
  const lost = /if (\w+) is lost/.exec(sentence)?.[1];
  if (IDLE.test(sentence) || place !== home || (lost !== undefined && world.broker(lost).isUp)) return false;
  const name = /(?:, |and )(switch|resync)\b/.exec(sentence)?.[1];
  const words = command ?? (name && [name, topic, BILLING, '--from', from, '--to', to]);
  world.loop.trace(() => `the operator reads: ${sentence}`);
  if (words) operator.follow(words);
  else if (/set(ting)? active/.test(sentence)) {
    if (programs.every((one) => product.activeOf(one.name) === home)) return false;
    for (const program of programs) product.editFile(program.name, home);
  } else if (/^add each name/.test(sentence)) cover(world, uncovered, sentence);
  else world.report('progress: problem stays', `the operator cannot follow "${sentence}"`);
  for (const program of words ? [] : programs) program.reload();
  return true;
}

/** Only the consumers of the application must fail over. */
function cover({ product }: World, name: string, sentence: string): void {
  if (name === BILLING) product.isByPattern = false;
  else product.added.push(exclusionIn(sentence) ?? name);
}

/** The entry with which a remedy advises to leave a subscription out. */
export function exclusionIn(remedy: string): string | undefined {
  return /must fail over, and otherwise exclude .* '(.+)'/.exec(remedy)?.[1];
}
