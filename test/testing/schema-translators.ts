/** Pulsar's translator of schema versions between two brokers in memory, as a setup for its suite. */
import type { SchemaTranslatorSetup } from 'isthmus/testing';
import { SERVER_ERROR, type TopicSchema } from '../../src/pulsar/adapter/protocol/index.js';
import { schemaTranslator } from '../../src/pulsar/adapter/topic/schema.js';
import type { SchemaTranslator } from '../../src/supervisor/ports/index.js';
import { ModelBroker } from '../pulsar/adapter/model-broker.js';

const SOURCE = 'topic://public/default/x';
const DESTINATION = 'segment://public/default/x/0000-ffff-0';
const MISFIT = 'misfit';
const UNREACHABLE = { type: 'unreachable', reason: 'no answer' } as const;

class Schemas {
  readonly all: string[] = [];
  isDown = false;

  get client() {
    const refused = (code: number) => ({ type: 'refused', code, message: 'no' }) as const;
    return {
      ...new ModelBroker().client(),
      getSchema: async (_: string, version = versionOf(Math.max(0, this.all.length - 1))) => {
        const content = this.at(version);
        if (this.isDown) return UNREACHABLE;
        return content === undefined
          ? refused(SERVER_ERROR.topicNotFound)
          : ({ type: 'found', schema: schemaOf(content), version } as const);
      },
      getOrCreateSchema: async (_: string, { data }: TopicSchema) => {
        if (this.isDown) return UNREACHABLE;
        const content = new TextDecoder().decode(data);
        if (content === MISFIT) return refused(SERVER_ERROR.incompatibleSchema);
        return { type: 'registered', version: this.add(content) } as const;
      },
    };
  }

  add(content: string): Uint8Array {
    if (!this.all.includes(content)) this.all.push(content);
    return versionOf(this.all.indexOf(content));
  }

  at(version: Uint8Array): string | undefined {
    return this.all[Number(Buffer.from(version).readBigUInt64BE())];
  }
}

function schemaOf(content: string): TopicSchema {
  return { name: 'x', type: 2, data: new TextEncoder().encode(content), properties: [] };
}

export function versionOf(number: number): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(number));
  return new Uint8Array(bytes);
}

export type Change = (
  good: SchemaTranslator,
  schemas: { readonly source: Schemas; readonly destination: Schemas },
) => SchemaTranslator;

export function inMemory(change: Change = (good) => good): SchemaTranslatorSetup {
  const [source, destination] = [new Schemas(), new Schemas()];
  destination.add('its own');
  const good = schemaTranslator(
    { client: source.client, topic: SOURCE },
    { client: destination.client, topic: async () => DESTINATION },
  );
  let made = 0;
  return {
    translator: change(good, { source, destination }),
    addSchema() {
      const content = `schema ${made++}`;
      return { version: source.add(content), content };
    },
    addMisfit: () => source.add(MISFIT),
    stored: (version) => destination.at(version),
    count: () => destination.all.length,
    setReachable(isReachable) {
      destination.isDown = !isReachable;
    },
  };
}
