/** The command lines and configurations that a page shows for the program `isthmus`. */
import { blocksIn } from './markdown.js';

export interface CommandLine {
  readonly place: string;
  /** The words after `isthmus`. */
  readonly args: readonly string[];
}

export interface Configuration {
  readonly place: string;
  readonly text: string;
}

const CLUSTERS = `clusters:
  east: { serviceUrls: pulsar://east.example:6650, adminUrls: http://east.example:8080 }
  west: { serviceUrls: pulsar://west.example:6650, adminUrls: http://west.example:8080 }
`;

export function commandLinesIn(page: string, source: string): CommandLine[] {
  return blocksIn(page, source, 'sh').flatMap(({ place, text }) =>
    Array.from(text.matchAll(/^(?:npx )?isthmus ([^#|>&\n]+)/gm), ([, call = '']) => ({
      place,
      args: call.replaceAll("'", '').trim().split(/ +/),
    })),
  );
}

/** A block that shows only clusters, or only topics, gets the other part, so that it is a whole file. */
export function configurationsIn(page: string, source: string): Configuration[] {
  return blocksIn(page, source, 'yaml').flatMap(({ place, text }) => {
    const [hasClusters, hasTopics] = [/^clusters:/m.test(text), /^(topics|moves|classicTopics):/m.test(text)];
    if (!hasClusters && !hasTopics) return [];
    const topics = hasTopics ? '' : 'topics: { public/default/orders: }';
    return { place, text: `${hasClusters ? '' : CLUSTERS}${text}${topics}` };
  });
}
