/** The tutorial's broker of release 0.11.0, which has its own loop and a synchronous store. `load.ts` takes its files from git. */
import { SharedLimit } from 'isthmus';
import { applyShape } from 'isthmus/core';
import { acknowledge, consume, produce } from '../../../examples/tutorial/clients.js';
import { commitLayout, openTopic } from '../../../examples/tutorial/layout.js';
import { prune } from '../../../examples/tutorial/prune.js';
import { destinationOf } from '../../../examples/tutorial/receive.js';
import { Replicator } from '../../../examples/tutorial/replicator.js';

export function setup(cluster) {
  const { store, ...hooks } = hookedStore();
  return {
    ...hooks,
    open({ peers, ...process }) {
      const topic = openTopic(cluster, store);
      const host = { ...process, budget: new SharedLimit({}) };
      const replicators = [...peers].map(([to, peer]) => new Replicator(host, topic, to, peer));
      for (const replicator of replicators) replicator.start();
      return {
        requests: destinationOf(topic),
        produce: (messages) => produce(topic, messages),
        consume() {
          const deliveries = consume(topic);
          void acknowledge(topic, deliveries);
          const { segments } = topic.layout();
          return deliveries.map(({ segmentId, messages }) => ({ segment: segments.get(segmentId), messages }));
        },
        backlog: () => replicators.reduce((sum, { to }) => sum + topic.backlog(to), 0),
        reshape(shape) {
          const layout = topic.layout();
          return commitLayout(topic, layout.epoch, applyShape(layout, shape, { nowMs: Date.now() }));
        },
        prune: () => prune(topic, replicators),
      };
    },
  };
}

function hookedStore() {
  let rows = new Map();
  let step;
  /** The earlier text of each row that the open transaction has written. */
  let undo = [];
  const write = (key, text) => (text === undefined ? rows.delete(key) : rows.set(key, text));
  const statement =
    (run) =>
    (...args) => {
      step?.();
      return run(...args);
    };
  const put = statement((key, text) => {
    undo.unshift([key, rows.get(key)]);
    write(key, text);
  });
  const store = {
    get: statement((key) => rows.get(key)),
    put,
    remove: (key) => put(key, undefined),
    keys: statement((prefix) => [...rows.keys()].filter((key) => key.startsWith(prefix))),
    transaction(work) {
      undo = [];
      try {
        const result = work();
        step?.();
        return result;
      } catch (error) {
        for (const [key, text] of undo) write(key, text);
        throw error;
      }
    },
  };
  return {
    store,
    intercept(given) {
      step = given;
    },
    interceptDecode(given) {
      store.beforeDecode = given;
    },
    backUp() {
      const backup = new Map(rows);
      return () => {
        rows = backup;
      };
    },
  };
}
