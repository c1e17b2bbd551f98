import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';

class Reader extends MetricReader {
  protected override async onForceFlush(): Promise<void> {}
  protected override async onShutdown(): Promise<void> {}
}

/** A meter of OpenTelemetry's SDK, and a function that collects its metrics. */
export function collector() {
  const reader = new Reader();
  const meter = new MeterProvider({ readers: [reader] }).getMeter('test');
  async function collect() {
    const { resourceMetrics, errors } = await reader.collect();
    if (errors.length > 0) throw errors[0];
    return resourceMetrics.scopeMetrics.flatMap(({ metrics }) => metrics);
  }

  /** The text for Prometheus. Some exporters add the unit to a name. */
  async function scrape(addsUnits = true): Promise<string> {
    const lines = (await collect()).flatMap((metric) => {
      const { name, unit } = metric.descriptor;
      const suffix = `${addsUnits && unit === 's' ? '_seconds' : ''}${'isMonotonic' in metric ? '_total' : ''}`;
      return metric.dataPoints.map(({ attributes, value }) => {
        const labels = Object.entries(attributes).map(([key, one]) => `${key}="${one}"`);
        return `${name.replaceAll('.', '_')}${suffix}{${labels}} ${String(value).replace('Infinity', '+Inf')}`;
      });
    });
    return lines.join('\n');
  }
  return { meter, collect, scrape };
}
