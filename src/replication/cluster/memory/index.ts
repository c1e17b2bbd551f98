export {
  MemoryBroker,
  type MemoryBrokerOptions,
  type MemoryBrokerTopicOptions,
  type MemoryDelivery,
} from './broker.js';
export type { HashedMemoryMessage, MemoryBatch, MemoryMessage } from './format.js';
