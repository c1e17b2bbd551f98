/**
 * Copies the lists, maps, sets and plain objects in an argument that is read after the call has returned, so that the caller may use them
 * again at once. Buffers, functions and instances of classes are shared.
 */
export function detached<Value>(value: Value): Value {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(detached) as Value;
  if (value instanceof Map) return new Map(Array.from(value, ([key, one]) => [key, detached(one)])) as Value;
  if (value instanceof Set) return new Set(value) as Value;
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, detached(one)])) as Value;
}
