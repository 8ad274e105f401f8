// A save compares the fields with those that the object last loaded or saved. That misses an assignment of the same value, which
// matters once an object lives long enough for other requests to change the field. Such an object gets accessors: a setter turns
// its field back into a plain property, so the plain properties are those that were assigned.

/** Makes `console.log` show the values instead of the accessors, and marks a watched object. */
const INSPECT = Symbol.for('nodejs.util.inspect.custom')

/** Records assignments to the fields of `data` from now on, except to those in `skipped`. */
export function watchAssignments(data: object, skipped: readonly string[] = []): void {
  if (!Reflect.defineProperty(data, INSPECT, { value: inspectValues, configurable: true })) return

  for (const name of Object.keys(data)) {
    const { value, writable, configurable } = Object.getOwnPropertyDescriptor(data, name)!
    if (!writable || !configurable || skipped.includes(name)) continue
    Object.defineProperty(data, name, {
      get: () => value,
      set(this: object, assigned: unknown) {
        setPlain(this, name, assigned)
      },
    })
  }
}

/** The names, as JSON, of the fields that were assigned since `watchAssignments`. Undefined if `data` is not watched. */
export function assignedIn(data: object, skipped: readonly string[] = []): string[] | undefined {
  if (!isWatched(data)) return undefined
  return Object.keys(data)
    .filter((name) => !skipped.includes(name) && Object.getOwnPropertyDescriptor(data, name)!.writable)
    .map((name) => JSON.stringify(name))
}

export function isWatched(data: object): boolean {
  return (data as { [INSPECT]?: unknown })[INSPECT] === inspectValues
}

function setPlain(object: object, name: string, value: unknown): void {
  Object.defineProperty(object, name, { value, writable: true, enumerable: true, configurable: true })
}

function inspectValues(this: object): object {
  return Object.assign(Object.create(Object.getPrototypeOf(this)), this)
}
