import { entryOf, labelOf, type QueueEntry } from '../../core/index.ts'

/** Everything lies below this key, whose own value names the space of the tokens. */
export const ROOT = 'fenbu/locks'
/** Instead of a place: whoever asked for it went away before anybody knew whether it had been made. */
const TOMBSTONE = 'given up'

/** 64-bit numbers are text in the JSON of the gateway, bytes are base64. */
interface KeyValue {
  readonly key: string
  readonly value?: string
  readonly create_revision: string
  readonly mod_revision: string
  readonly version: string
}

export interface Range {
  readonly header?: { readonly revision: string }
  readonly kvs?: readonly KeyValue[]
}

export interface TransactionReply {
  readonly header: { readonly revision: string }
  readonly succeeded?: boolean
  readonly responses: readonly { readonly response_range?: Range }[]
}

/** A place with what is needed to wait for its end. */
export interface StoredEntry extends QueueEntry {
  readonly key: string
  readonly token: bigint
  readonly passed: boolean
  /** The revision of everything when it was listed. */
  readonly listedAt: bigint
}

/** `fenbu/locks/lock%3Asku%2F42/9f86d081884c7d65-exclusive`. */
function keyOf(queue: string, entry: QueueEntry): string {
  return `${prefixOf(queue)}${entry.id}-${labelOf(entry)}`
}

/** All places of the queue, in order of arrival. */
export function rangeOf(queue: string): object {
  const prefix = prefixOf(queue)
  const end = `${prefix.slice(0, -1)}0`
  return { key: base64(prefix), range_end: base64(end), sort_order: 'ASCEND', sort_target: 'CREATE' }
}

export function entriesOf({ kvs = [] }: Range, revision: string): readonly StoredEntry[] {
  return kvs
    .filter(({ value = '' }) => text(value) !== TOMBSTONE)
    .map(({ key, create_revision, version }) => {
      const path = text(key)
      const [id, label] = path.slice(path.lastIndexOf('/') + 1).split('-') as [string, string]
      return {
        ...entryOf(id, label),
        key: path,
        token: BigInt(create_revision),
        passed: version !== '1',
        listedAt: BigInt(revision),
      }
    })
}

/** Makes the key unless it is there, and lists the queue either way. */
export function enqueueRequest(queue: string, entry: QueueEntry, lease: string): object {
  const key = base64(keyOf(queue, entry))
  const list = { request_range: rangeOf(queue) }
  return {
    compare: [{ key, target: 'CREATE', result: 'EQUAL', create_revision: '0' }],
    success: [{ request_put: { key, value: base64('place'), lease } }, list],
    failure: [list],
  }
}

/** Deletes the key; one that is not there yet will not be made any more in this session. */
export function dequeueRequest(queue: string, entry: QueueEntry, lease: string, certain: boolean): object {
  const key = base64(keyOf(queue, entry))
  if (certain) return { success: [{ request_delete_range: { key } }] }
  return { success: [{ request_put: { key, value: base64(TOMBSTONE), lease } }] }
}

/** Writes to the key only if it is there. */
export function markGrantedRequest(queue: string, entry: QueueEntry, lease: string): object {
  const key = base64(keyOf(queue, entry))
  return {
    compare: [{ key, target: 'CREATE', result: 'GREATER', create_revision: '0' }],
    success: [{ request_put: { key, value: base64('passed'), lease } }],
  }
}

export function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}

export function text(base64: string): string {
  return Buffer.from(base64, 'base64').toString()
}

function prefixOf(queue: string): string {
  return `${ROOT}/${encodeURIComponent(queue)}/`
}
