/** The metrics under the names and with the attributes that the first release gave them. */
import type { CreationCounters } from '../core/index.js';
import type { MetricCallback } from '../platform/index.js';
import * as today from '../runtime/index.js';

type Attributes = Record<string, string | number>;

/** @deprecated Use `object`. */
export type ObservableInstrument = object;

/** @deprecated Use the parameter types of `MetricMeter` of `isthmus`. */
export interface InstrumentOptions {
  readonly description: string;
  readonly unit: string;
}

/** @deprecated Use `MetricCallback` of `isthmus`. */
export interface MetricObserver<Instrument> {
  observe(instrument: Instrument, value: number, attributes: Attributes): void;
}

/** @deprecated Import it from `isthmus`. */
export interface MetricMeter<Instrument extends object = object> {
  createObservableCounter(name: string, options: InstrumentOptions): Instrument;
  createObservableGauge(name: string, options: InstrumentOptions): Instrument;
  addBatchObservableCallback(callback: (observer: MetricObserver<Instrument>) => void, instruments: Instrument[]): void;
  removeBatchObservableCallback(
    callback: (observer: MetricObserver<Instrument>) => void,
    instruments: Instrument[],
  ): void;
}

/** @deprecated Import it from `isthmus`. There, replicators have a `cluster`, and `topicCreators` replaces `provisioning`. */
export interface ObservedReplication extends Omit<today.ObservedReplication, 'replicators' | 'topicCreators'> {
  replicators(): Iterable<{ readonly topic: string; readonly replicator: Pick<today.Replicator, 'status'> }>;
  provisioning?(): Iterable<{ readonly topic: string; readonly remote: string; readonly counters: CreationCounters }>;
}

/**
 * @deprecated Import it from `isthmus`. There, the metrics `provisioning.*` are called `topic_creation.*`, and the attributes
 * `remote` and `peer` are called `remote_cluster`.
 */
export function observeReplication(meter: MetricMeter, observed: ObservedReplication): () => void {
  return today.observeReplication(withOldNames(meter), {
    ...observed,
    replicators: () => Array.from(observed.replicators(), (one) => ({ ...one, cluster: '' })),
    controllers: () => observed.controllers?.() ?? [],
    topicCreators: () =>
      Array.from(observed.provisioning?.() ?? [], ({ topic, remote, counters }) => {
        const status = () => ({ remote, creation: { state: 'running', counters } }) as const;
        return { cluster: '', topic, creator: { status } };
      }),
  });
}

function withOldNames(meter: MetricMeter): MetricMeter {
  const aboutPeers = new Set<object>();
  const callbacks = new Map<MetricCallback, MetricCallback>();
  const creator = (method: 'createObservableCounter' | 'createObservableGauge') => {
    return (name: string, options: InstrumentOptions) => {
      const instrument = meter[method](name.replace('.topic_creation.', '.provisioning.'), options);
      if (/\.(convergence|exchange)\./.test(name)) aboutPeers.add(instrument);
      return instrument;
    };
  };
  return {
    createObservableCounter: creator('createObservableCounter'),
    createObservableGauge: creator('createObservableGauge'),
    addBatchObservableCallback(callback, instruments) {
      const renaming: MetricCallback = (observer) =>
        callback({
          observe(instrument, value, { cluster: _, remote_cluster: other, ...attributes }) {
            const label = aboutPeers.has(instrument) ? 'peer' : 'remote';
            observer.observe(instrument, value, other === undefined ? attributes : { ...attributes, [label]: other });
          },
        });
      callbacks.set(callback, renaming);
      meter.addBatchObservableCallback(renaming, instruments);
    },
    removeBatchObservableCallback(callback, instruments) {
      meter.removeBatchObservableCallback(callbacks.get(callback) ?? callback, instruments);
    },
  };
}
