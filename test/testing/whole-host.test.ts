/** One history of `testHost`. The slow tests beside it run more, and leave out each duty of a host. */
import { testHost } from 'isthmus/simulator';
import { describe, it } from 'vitest';
import { leakyHost } from '../support/leaky-host.js';

describe('a host in memory that keeps its duties', () => testHost(leakyHost({}), it, { seeds: 1 }));
