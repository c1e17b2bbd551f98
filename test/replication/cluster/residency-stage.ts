/** East sends all topics to west. North gets the topics that its rule admits. */
import { onTestFinished } from 'vitest';
import type { Peer, TopicRule } from '../../../src/replication/index.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { newStage } from './stage.js';

/** No other text of a request or a response contains this name. */
export const EU = 'eu-customers';
export const EU_ID = { name: EU, generation: 0 };
export const NOT_EU: TopicRule = (name) => name !== EU;
export const ALL: TopicRule = () => true;
/** After this time, a copied batch is deletable. */
export const RELEASE_MS = 110_000;

export function residencyStage(storeOptions: MemoryStoreOptions<string> = {}) {
  const stage = newStage(['east', 'west', 'north'], { namesChanges: true, savesGenerations: true, ...storeOptions });
  const { east, west, north } = stage;
  onTestFinished(() => {
    for (const cluster of [east, west, north]) cluster.stop();
  });

  /** Each request that east has sent to north, and each response of east to north. */
  const seenByNorth: string[] = [];
  const send: Peer<string>['send'] = (request) => {
    seenByNorth.push(JSON.stringify(request));
    return east.to('north').send(request);
  };
  const sendToEast: Peer<string>['send'] = async (request) => {
    const response = await north.to('east').send(request);
    seenByNorth.push(response);
    return response;
  };
  const northWith = (topics?: TopicRule, fields: Partial<Peer<string>> = {}) => ({ send, topics, ...fields });

  return {
    ...stage,
    seenByNorth,
    northWith,
    leaks: () => seenByNorth.filter((text) => text.includes(EU)),
    startEast: (topics?: TopicRule, fields?: Partial<Peer<string>>) =>
      east.start({}, { west: east.peer('west'), north: northWith(topics, fields) }),
    startNorth: (topics?: TopicRule) => north.start({}, { east: { send: sendToEast, topics } }),
    setRule: (topics: TopicRule) => stage.settle(east.replication.addPeer('north', northWith(topics))),

    /** Sends one job from north to east, and returns the response. */
    ask: (job: object, to = east.receive.bind(east)) =>
      stage.settle(to({ from: 'north', header: JSON.stringify({ version: 1, to: 'east', jobs: [job] }), batches: [] })),
  };
}
