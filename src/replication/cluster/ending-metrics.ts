/**
 * Ends a series with the value 0. OpenTelemetry's SDK repeats the last value of a series that is left out, so the lag of a removed peer would
 * fire an alert for ever, and the health of an ended replication would hide one.
 */
import { type MetricMeter, type MetricTable, observeMetrics, type RemoveMetrics } from '../../modules/meter.js';

export type ObserveSeries<Name> = (name: Name, value: number, attributes: Record<string, string>) => void;

/** Like `observeMetrics`, but a gauge that `collect` no longer observes gets a last value of 0, unless it is one of the `timestamps`. */
export function observeEndingMetrics<Table extends MetricTable>(
  meter: MetricMeter,
  table: Table,
  timestamps: readonly (keyof Table)[],
  collect: (observe: ObserveSeries<keyof Table>) => void,
): RemoveMetrics {
  let gauges = new Map<string, { readonly name: keyof Table; readonly attributes: Record<string, string> }>();
  let isRemoved = false;

  const unregister = observeMetrics(meter, table, (observe) => {
    const present: typeof gauges = new Map();
    if (isRemoved) {
      // The SDK is going through its callbacks, and would skip the next one.
      void Promise.resolve().then(unregister);
    } else {
      collect((name, value, attributes) => {
        observe(name, value, attributes);
        const ends = table[name]?.[0] === 'gauge' && !timestamps.includes(name);
        if (ends) present.set(JSON.stringify([name, attributes]), { name, attributes });
      });
    }
    for (const [key, { name, attributes }] of gauges) if (!present.has(key)) observe(name, 0, attributes);
    gauges = present;
  });

  return () => {
    isRemoved = true;
    if (gauges.size === 0) unregister();
  };
}
