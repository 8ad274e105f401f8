import type { EtcdKeys } from './watch.ts'

/** The reply of `kv/range`. In the gateway's JSON, 64-bit numbers are strings, bytes are base64, and zero is omitted. */
export interface EtcdRange {
  readonly header: { readonly revision: string }
  readonly kvs?: readonly {
    readonly key: string
    readonly value?: string
    readonly mod_revision: string
    readonly lease?: string
  }[]
  /** Number of keys in the range, before `min_mod_revision` filters them. */
  readonly count?: string
}

export function etcdKey(key: string): EtcdKeys {
  return { key: Buffer.from(key).toString('base64') }
}

/** All keys that begin with `directory/`. `0` is the character after `/`. */
export function etcdKeysBelow(directory: string): EtcdKeys {
  return { ...etcdKey(`${directory}/`), range_end: etcdKey(`${directory}0`).key }
}

/** The part of a returned key behind `directory/`. */
export function etcdNameBelow(directory: string, key: string): string {
  return Buffer.from(key, 'base64')
    .toString()
    .slice(directory.length + 1)
}
