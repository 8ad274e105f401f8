// Key layout of lock queues in etcd, and the requests that change it.
import { entryOf, labelOf, type QueueEntry } from '../../core/index.ts'

/** Prefix of all lock keys. The value of this key itself is the token domain. */
export const ROOT = 'fenbu/locks'
/** Stored value that cancels an entry whose enqueue had an unknown outcome, so that a delayed enqueue has no effect. */
const TOMBSTONE = 'given up'

/** In the gateway's JSON, 64-bit numbers are strings and bytes are base64. */
interface KeyValue {
  readonly key: string
  readonly value?: string
  readonly create_revision: string
  readonly mod_revision: string
  readonly version: string
  readonly lease?: string
}

export interface Range {
  readonly header?: { readonly revision: string }
  readonly kvs?: readonly KeyValue[]
  /** True if the request's limit has left keys out. */
  readonly more?: boolean
  /** The number of keys in the range, whatever the request's limit and filters. */
  readonly count?: string
}

export interface TransactionReply {
  readonly header: { readonly revision: string }
  readonly succeeded?: boolean
  readonly responses: readonly { readonly response_range?: Range }[]
}

/** An entry with the data needed to watch it. `passed` is true once it was marked as granted. */
export interface StoredEntry extends QueueEntry {
  readonly key: string
  readonly token: bigint
  readonly passed: boolean
  /** Revision of the store when the entry was listed. */
  readonly listedAt: bigint
}

/** `fenbu/locks/lock%3Asku%2F42/9f86d081884c7d65-exclusive`. */
function keyOf(queue: string, entry: QueueEntry): string {
  return `${prefixOf(queue)}${entry.id}-${labelOf(entry)}`
}

/** Range request for all entries of the queue, in creation order. */
export function rangeOf(queue: string): object {
  const prefix = prefixOf(queue)
  const end = `${prefix.slice(0, -1)}0`
  return { key: base64(prefix), range_end: base64(end), sort_order: 'ASCEND', sort_target: 'CREATE' }
}

/**
 * Range request for the last entries of the queue, or the last ones up to a token. They are enough to show that an entry has to wait,
 * and which entry it has to watch, unless those ahead of it are readers.
 */
export function tailRangeOf(queue: string, { permits = 1 }: QueueEntry, tokenMax?: bigint): object {
  const upTo = tokenMax === undefined ? {} : { max_create_revision: String(tokenMax) }
  return { ...rangeOf(queue), ...upTo, sort_order: 'DESCEND', limit: String(permits + 2) }
}

/** Returns the entries in creation order, whatever the order of the range. */
export function entriesOf({ kvs = [] }: Range, revision: string): readonly StoredEntry[] {
  return kvs
    .filter(({ value = '' }) => text(value) !== TOMBSTONE)
    .map(({ key, value = '', create_revision, version }) => {
      const path = text(key)
      const process = /^\w+ (.+)/.exec(text(value))?.[1]
      const [id, label] = path.slice(path.lastIndexOf('/') + 1).split('-') as [string, string]
      return {
        ...entryOf(id, label),
        ...(process && { process }),
        key: path,
        token: BigInt(create_revision),
        passed: version !== '1',
        listedAt: BigInt(revision),
      }
    })
    .sort((a, b) => Number(a.token - b.token))
}

/** Creates the key if it is absent, and then reads `range` if there is one. */
export function enqueueRequest(queue: string, entry: QueueEntry, lease: string, range?: object): object {
  const key = base64(keyOf(queue, entry))
  const put = { request_put: { key, value: valueOfEntry('place', entry), lease } }
  return {
    compare: [{ key, target: 'CREATE', result: 'EQUAL', create_revision: '0' }],
    success: range === undefined ? [put] : [put, { request_range: range }],
  }
}

/** Deletes the key if it is `certain` to exist; otherwise writes a tombstone, which expires with the lease. */
export function dequeueRequest(queue: string, entry: QueueEntry, lease: string, certain: boolean): object {
  const key = base64(keyOf(queue, entry))
  if (certain) return { success: [{ request_delete_range: { key } }] }
  return { success: [{ request_put: { key, value: base64(TOMBSTONE), lease } }] }
}

/** Rewrites the key if it exists, which raises its version and fires its watches. */
export function markGrantedRequest(queue: string, entry: QueueEntry, lease: string): object {
  const key = base64(keyOf(queue, entry))
  return {
    compare: [{ key, target: 'CREATE', result: 'GREATER', create_revision: '0' }],
    success: [{ request_put: { key, value: valueOfEntry('passed', entry), lease } }],
  }
}

export function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}

export function text(base64: string): string {
  return Buffer.from(base64, 'base64').toString()
}

/** `place web-1:4711`. */
function valueOfEntry(state: 'place' | 'passed', { process }: QueueEntry): string {
  return base64(process ? `${state} ${process}` : state)
}

function prefixOf(queue: string): string {
  return `${ROOT}/${encodeURIComponent(queue)}/`
}
