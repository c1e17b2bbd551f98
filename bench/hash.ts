/** Measures the hash of a key as text, against that of its bytes. */
import { hashKey } from 'isthmus/forwarding';
import { uuidOf } from './entries.js';
import { byCpuTime, measure, type Row, rowOf } from './harness.js';

const KEYS = 1_024;
const KINDS: Readonly<Record<string, (index: number) => string>> = {
  'a UUID': uuidOf,
  'a short key': (i) => `key-${i}`,
  'a Chinese key': (i) => `北京市朝阳区用户${i}`,
};
let sink = 0;

export async function hashRows(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [kind, keyOf] of Object.entries(KINDS)) {
    const bytes = Array.from({ length: KEYS }, (_, i) => new TextEncoder().encode(keyOf(i)));
    const texts = bytes.map((key) => new TextDecoder().decode(key));
    const [ofText, ofBytes] = await measure([
      byCpuTime('text', (n) => {
        for (let i = 0; i < n; i++) sink ^= hashKey(texts[i % KEYS] as string);
      }),
      byCpuTime('bytes', (n) => {
        for (let i = 0; i < n; i++) sink ^= hashKey(bytes[i % KEYS] as Uint8Array);
      }),
    ]);
    if (ofText === undefined || ofBytes === undefined || Number.isNaN(sink)) throw new Error('nothing was measured');
    rows.push(rowOf(`hashKey of ${kind} as text`, 'its bytes', ofText.medianNs, ofBytes.medianNs));
  }
  return rows;
}
