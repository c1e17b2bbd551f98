/**
 * How to test your own adapter: run the acceptance suite of its interface, and your own properties with the generators of
 * isthmus. This example is a `CursorStore` over rows of text, like a database table. Pass the `it` of your test runner to
 * `testCursors`.
 */
import fc from 'fast-check';
import type { CursorRecord, CursorStore, CursorWrite } from 'isthmus';
import { arbCursorRecord, type RegisterTest, testCursorStore } from 'isthmus/testing';

export type Table = Map<number, string>;

export class TableCursors implements CursorStore {
  constructor(private readonly table: Table) {}

  async load(): Promise<ReadonlyMap<number, CursorRecord>> {
    return new Map([...this.table].map(([segmentId, row]) => [segmentId, fromRow(row)]));
  }

  async write(changes: ReadonlyMap<number, CursorRecord | undefined>): Promise<CursorWrite> {
    for (const [segmentId, record] of changes) {
      const row = this.table.get(segmentId);
      const session = row === undefined ? 0 : fromRow(row).session;
      if (record !== undefined && session > record.session) return { type: 'fenced', session };
    }
    for (const [segmentId, record] of changes) {
      if (record === undefined) this.table.delete(segmentId);
      else this.table.set(segmentId, toRow(record));
    }
    return { type: 'written' };
  }
}

export function toRow(record: CursorRecord): string {
  return JSON.stringify(record, (_, value: unknown) => {
    if (typeof value === 'bigint') return `${value}n`;
    return value instanceof Map ? { map: [...value] } : value;
  });
}

function fromRow(row: string): CursorRecord {
  const bigint = (value: unknown) =>
    typeof value === 'string' && /^\d+n$/.test(value) ? BigInt(value.slice(0, -1)) : value;
  return JSON.parse(row, (_, value) => (Array.isArray(value?.map) ? new Map(value.map) : bigint(value)));
}

export function testCursors(test: RegisterTest, open = (table: Table): CursorStore => new TableCursors(table)): void {
  testCursorStore(() => {
    const table: Table = new Map();
    return { store: open(table), reopen: () => open(table) };
  }, test);

  test('the cursor store loads every cursor record exactly as it was written', () =>
    fc.assert(
      fc.asyncProperty(fc.nat(), arbCursorRecord(), async (segmentId, record) => {
        const store = open(new Map());
        await store.write(new Map([[segmentId, record]]));
        return fc.stringify((await store.load()).get(segmentId)) === fc.stringify(record);
      }),
    ));
}
