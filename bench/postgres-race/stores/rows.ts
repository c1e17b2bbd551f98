/** The rows of the benchmark of the stores. */
import type { Load } from '../messages.js';
import { type Appends, appending, deleting, reading, type Task } from './tasks.js';

export type Engine = 'PostgreSQL' | 'SQLite';

export interface Row {
  readonly title: string;
  readonly engine: Engine;
  readonly task: Task;
}

export const MOST_PRODUCERS = 50;

const ALONE = { producers: 1, topics: 1, count: 1_000, messageBytes: 100 };
const MANY = { ...ALONE, producers: MOST_PRODUCERS, count: 2_500 };
const LARGE = { count: 250, messageBytes: 100_000 };

const APPENDS: Readonly<Record<string, Omit<Appends, 'hasClient'>>> = {
  '1 producer, 100 B': ALONE,
  '1 producer, 100 kB': { ...ALONE, ...LARGE },
  '50 producers, own topics, 100 B': { ...MANY, topics: MOST_PRODUCERS },
  '50 producers, own topics, 100 kB': { ...MANY, ...LARGE, topics: MOST_PRODUCERS },
  '50 producers, one topic, 100 B': MANY,
};

const LOADS: Readonly<Record<string, Load>> = {
  '100 of 100 B': { topics: 1, messages: 100, messageBytes: 100, perWrite: 100 },
  '100,000 of 100 B': { topics: 1, messages: 100_000, messageBytes: 100, perWrite: 100 },
  '2,000 single commits': { topics: 1, messages: 2_000, messageBytes: 100, perWrite: 1 },
  '250 of 100 kB': { topics: 1, messages: 250, messageBytes: 100_000, perWrite: 10 },
  '1,000 topics, 10 of 100 B': { topics: 1_000, messages: 10, messageBytes: 100, perWrite: 10 },
};

function rowsOf(engine: Engine): Row[] {
  const row = (title: string, task: Task): Row => ({ title: `${engine} ${title}`, engine, task });
  const appends = (name: string, hasClient: boolean) =>
    Object.entries(APPENDS).map(([title, one]) => row(`${name}: ${title}`, appending({ ...one, hasClient })));
  return [
    ...appends('append', false),
    ...(engine === 'PostgreSQL' ? appends('append with client', true) : []),
    ...Object.entries(LOADS).map(([title, load]) => row(`read: ${title}`, reading(load))),
    ...Object.entries(LOADS).map(([title, load]) => row(`retention: ${title}`, deleting(load))),
  ];
}

export const ROWS: readonly Row[] = [...rowsOf('PostgreSQL'), ...rowsOf('SQLite')];
