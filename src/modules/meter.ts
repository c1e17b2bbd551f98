/** The description and the unit of a metric. */
export interface MetricOptions {
  readonly description: string;
  readonly unit: string;
}

/** The part of a `Meter` of `@opentelemetry/api` that isthmus uses. Any object of this form works. */
export interface MetricMeter {
  createObservableCounter(name: string, options: MetricOptions): object;
  createObservableGauge(name: string, options: MetricOptions): object;
  addBatchObservableCallback(callback: MetricCallback, instruments: object[]): void;
  removeBatchObservableCallback(callback: MetricCallback, instruments: object[]): void;
}

/** Takes the present value of a metric. */
export interface MetricObserver {
  observe(instrument: object, value: number, attributes: Record<string, string | number>): void;
}

/** Gives the observer the present value of each metric. */
export type MetricCallback = (observer: MetricObserver) => void;

/** Removes metrics from their meter. */
export type RemoveMetrics = () => void;

/** The kind, unit and description of each metric, by its name without the prefix `isthmus.`. */
export type MetricTable = Readonly<Record<string, readonly ['counter' | 'gauge', string, string]>>;

/** Registers metrics. `collect` is called whenever their values are read. Returns a function that removes the metrics. */
export function observeMetrics<Table extends MetricTable>(
  meter: MetricMeter,
  table: Table,
  collect: (observe: (name: keyof Table, value: number, attributes: Record<string, string | number>) => void) => void,
): () => void {
  const instruments = new Map<keyof Table, object>();
  for (const [name, [kind, unit, description]] of Object.entries(table)) {
    const create = kind === 'counter' ? meter.createObservableCounter : meter.createObservableGauge;
    instruments.set(name, create.call(meter, `isthmus.${name}`, { description, unit }));
  }
  const callback: MetricCallback = (observer) => {
    collect((name, value, attributes) => {
      const instrument = instruments.get(name);
      if (instrument !== undefined) observer.observe(instrument, value, attributes);
    });
  };
  const all = [...instruments.values()];
  meter.addBatchObservableCallback(callback, all);
  return () => meter.removeBatchObservableCallback(callback, all);
}
