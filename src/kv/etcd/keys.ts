// The layout of data sets in etcd: /fenbu/kv/1/<name>/<key> holds the JSON text, and its mod_revision is the version.
import type { DataRecord } from '../../protocols/data-sets/index.ts'

/** A key and value as the gateway sends them: bytes in Base64, 64-bit numbers as strings, zero values omitted. */
export interface EtcdPair {
  readonly key: string
  readonly value?: string
  readonly mod_revision: string
}

export function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}

/** The prefix of a data set's keys. As a key of its own it is the progress marker of watches. */
export function rootOf(name: string): string {
  return `/fenbu/kv/1/${name}/`
}

/** The first key after all that start with `prefix`. No byte of UTF-8 is 0xff, so the last one cannot overflow. */
export function endOf(prefix: string): string {
  const bytes = Buffer.from(prefix)
  bytes[bytes.length - 1]!++
  return bytes.toString('base64')
}

export function recordOf(name: string, { key, value = '', mod_revision }: EtcdPair): DataRecord {
  return {
    key: Buffer.from(key, 'base64').toString().slice(rootOf(name).length),
    value: Buffer.from(value, 'base64').toString(),
    version: Number(mod_revision),
  }
}
