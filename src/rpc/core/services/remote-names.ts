/** The names of the function members of a service. */
export type MethodName<T> = {
  [Name in keyof T]-?: NonNullable<T[Name]> extends (...args: never[]) => unknown ? Name : never
}[keyof T] &
  string

/** Names that are never remote methods, so that proxies can be awaited, chained and serialized like any object. */
export const LOCAL_NAMES = ['then', 'catch', 'finally', 'with', 'toJSON'] as const

export type LocalName = (typeof LOCAL_NAMES)[number]

/** Registration metadata key under which a provider lists its idempotent methods, separated by commas. */
export const IDEMPOTENT_METADATA = 'idempotent'

/**
 * Registration metadata key under which a provider announces durable deduplication: keyed calls run at most once, even
 * across a crash. The value is the store id and the TTL in ms (`5f2a… 600000`).
 */
export const DEDUPLICATED_METADATA = 'deduplicated'

/** The value of `DEDUPLICATED_METADATA` for a provider that keeps no keys, to which keyed calls are balanced like any other. */
export const NOT_DEDUPLICATED = 'none'

export function isLocalName(name: string): name is LocalName {
  return (LOCAL_NAMES as readonly string[]).includes(name)
}
