// Nest stores the guards and other metadata of a method on its function. A decorator that wraps the method, a `bind` in the
// constructor or an override replaces that function, and so hides them. This file keeps track of the replaced functions.

/** The functions that fenbu's decorators have seen as a method, by prototype and name. */
const seen = new WeakMap<object, Map<PropertyKey, Set<unknown>>>()

export interface MethodVersions {
  /** The method itself, and the functions that it wraps or binds. */
  readonly own: readonly object[]
  /** The methods of base classes that it overrides, and the functions that those wrap. */
  readonly overridden: readonly object[]
}

/**
 * For a method decorator. The prototype keeps the function of the source until all decorators of the method have run, and the
 * descriptor has the result of those that are written below this one.
 */
export function rememberMethod(prototype: object, name: PropertyKey, descriptor?: PropertyDescriptor): void {
  const byName = seen.get(prototype) ?? new Map<PropertyKey, Set<unknown>>()
  const versions = byName.get(name) ?? new Set()
  versions.add(ownValue(prototype, name)).add(descriptor?.value)
  seen.set(prototype, byName.set(name, versions))
}

/** For a class decorator. It runs after the decorators of the methods, so it sees only their results. */
export function rememberMethods(prototype: object): void {
  for (const name of Object.getOwnPropertyNames(prototype)) rememberMethod(prototype, name)
}

export function versionsOf(instance: object, name: PropertyKey): MethodVersions {
  const own: unknown[] = []
  const overridden: unknown[] = []
  let versions = own
  for (let at: object | null = instance; at !== null; at = Object.getPrototypeOf(at)) {
    versions.push(ownValue(at, name), ...(seen.get(at)?.get(name) ?? []))
    if (at !== instance && Object.hasOwn(at, name)) versions = overridden
  }
  return { own: functionsIn(own), overridden: functionsIn(overridden) }
}

function ownValue(target: object, name: PropertyKey): unknown {
  return Object.getOwnPropertyDescriptor(target, name)?.value
}

function functionsIn(values: readonly unknown[]): object[] {
  return [...new Set(values)].filter((value) => typeof value === 'function')
}
