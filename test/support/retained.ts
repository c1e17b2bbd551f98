/** Counts the items of all arrays, maps and sets that some objects refer to. It does not look into functions or bytes. */
export function retainedBy(roots: Iterable<object>): number {
  const seen = new Set<unknown>();
  let count = 0;
  for (const due: unknown[] = [...roots]; due.length > 0;) {
    const one = due.pop();
    if (typeof one !== 'object' || one === null || ArrayBuffer.isView(one) || seen.has(one)) continue;
    seen.add(one);
    const isCollection = one instanceof Map || one instanceof Set || Array.isArray(one);
    const items: unknown[] = isCollection ? [...one.values()] : Object.values(one);
    if (isCollection) count += items.length;
    for (const item of items) due.push(item);
  }
  return count;
}
