import { isFenbuError, LinkedSignal, sleep } from '../../platform/base/index.ts'
import { type EtcdEngine, openEtcd } from '../../platform/engines/etcd/index.ts'
import type { EngineCallOptions } from '../../platform/engines/index.ts'
import { recordedAccessReason } from '../../platform/engines/index.ts'
import { nodeClock, nodeTimers, type TlsOptions } from '../../platform/host/index.ts'
import {
  compareKeys,
  type DataRecord,
  type KeyRange,
  kvError,
  type Page,
  type ReadLevel,
  type WriteOperation,
  type WriteResult,
} from '../../protocols/data-sets/index.ts'
import type { Call, DataBackend } from '../data-sets/backend.ts'
import { base64, type EtcdPair, endOf, recordOf, rootOf } from './keys.ts'
import { watchDataSet } from './watch.ts'

interface Reply {
  readonly header: { readonly revision: string }
}

interface RangeReply extends Reply {
  readonly kvs?: readonly EtcdPair[]
  readonly more?: boolean
}

interface TxnReply extends Reply {
  readonly succeeded?: boolean
  readonly responses?: readonly {
    readonly response_range?: RangeReply
    readonly response_delete_range?: { readonly deleted?: string }
  }[]
}

const RETRY_MS = 50
/** Time limit of one attempt of a read, in ms, after which the next server is tried. */
const ATTEMPT_MS = 2_000
/** Number of characters at which a page takes no further record. It is the default limit of a gRPC message. */
const PAGE_CHARS = 4 * 2 ** 20
/** Number of keys in the first request for a page, and the most in a later one. */
const FIRST_READ_KEYS = 16
const READ_KEYS_MAX = 256

/** CP data sets on etcd 3.4 or later. A TTL is a lease, and an atomic write is a transaction. */
export class EtcdBackend implements DataBackend {
  readonly ap: undefined = undefined
  readonly #etcd: EtcdEngine
  readonly #closing = new AbortController()
  /** The highest revision that this client has seen, for sequential reads. */
  #seen = 0

  constructor(url: string, tls: TlsOptions | undefined) {
    this.#etcd = openEtcd(url, tls)
  }

  async ready(call: Call): Promise<void> {
    await this.#retried((limits) => this.#etcd.ready(limits), call, true)
  }

  get(name: string, key: string, level: ReadLevel, call: Call): Promise<Page> {
    return this.#range(name, { key: base64(rootOf(name) + key) }, level, call)
  }

  /**
   * etcd limits a reply only by its number of keys. A page is therefore read in parts, all at the revision of the first,
   * and the largest record so far decides how many keys the next part may have.
   */
  async list(name: string, { prefix, after, limit }: KeyRange, level: ReadLevel, call: Call): Promise<Page> {
    const rest = remainderOf(call)
    const rangeAfter = (key: string, keys: number): object => ({
      key: base64(rootOf(name) + (compareKeys(key, prefix) >= 0 ? `${key}\0` : prefix)),
      range_end: endOf(rootOf(name) + prefix),
      limit: keys,
    })

    let part = await this.#range(name, rangeAfter(after, Math.min(limit, FIRST_READ_KEYS)), level, call)
    const { version } = part
    const records: DataRecord[] = []
    let chars = 0
    let largestChars = 1
    for (;;) {
      for (const record of part.records) {
        if (chars >= PAGE_CHARS) return { records, hasMore: true, version }
        const recordChars = record.key.length + record.value.length
        records.push(record)
        chars += recordChars
        largestChars = Math.max(largestChars, recordChars)
      }
      const fitting = Math.ceil((PAGE_CHARS - chars) / largestChars)
      const keys = Math.min(fitting, limit - records.length, READ_KEYS_MAX)
      if (!part.hasMore || keys <= 0) return { records, hasMore: part.hasMore, version }

      try {
        const range = { ...rangeAfter(records.at(-1)!.key, keys), revision: version }
        part = await this.#range(name, range, 'local', rest())
      } catch (error) {
        // etcd has compacted the revision meanwhile, or another member answers that lacks it. A shorter page is correct.
        if (!isFenbuError(error, 'KV_REFUSED') || !error.message.includes('required revision')) throw error
        return { records, hasMore: true, version }
      }
    }
  }

  async write(name: string, operations: readonly WriteOperation[], call: Call): Promise<WriteResult> {
    const rest = remainderOf(call)
    const leases = new Map<number, string>()
    for (const { ttlMs } of operations)
      if (ttlMs > 0 && !leases.has(ttlMs)) {
        const request = { TTL: Math.ceil(ttlMs / 1_000) }
        leases.set(
          ttlMs,
          (await this.#call<{ readonly ID: string }>('lease/grant', request, rest(), true)).ID,
        )
      }
    const keyOf = ({ key }: WriteOperation): string => base64(rootOf(name) + key)
    const conditions = operations.filter(({ ifVersion }) => ifVersion !== undefined)
    const transaction = {
      compare: conditions.map((one) => ({
        key: keyOf(one),
        target: 'MOD',
        result: 'EQUAL',
        mod_revision: one.ifVersion,
      })),
      success: operations.flatMap((one): object[] => {
        if (one.type === 'delete') return [{ request_delete_range: { key: keyOf(one) } }]
        const put = { key: keyOf(one), value: base64(one.value), lease: leases.get(one.ttlMs) }
        return one.type === 'put' ? [{ request_put: put }] : []
      }),
      failure: conditions.map((one) => ({ request_range: { key: keyOf(one), keys_only: true } })),
    }
    const reply = await this.#call<TxnReply>('kv/txn', transaction, rest(), false)
    const { succeeded, responses = [] } = reply
    const version = this.#saw(reply)
    if (succeeded) {
      const missed = responses.filter(({ response_delete_range: one }) => one && one.deleted === undefined)
      return { failed: undefined, version, changed: responses.length - missed.length }
    }
    const versions = responses.map(({ response_range }) =>
      Number(response_range?.kvs?.[0]?.mod_revision ?? 0),
    )
    const at = conditions.findIndex(({ ifVersion }, index) => ifVersion !== versions[index])
    return { failed: operations.indexOf(conditions[at]!), version: versions[at]!, changed: 0 }
  }

  async *watch(
    name: string,
    prefix: string,
    afterVersion: number,
    call: Call,
  ): AsyncIterable<readonly DataRecord[]> {
    const ended = new LinkedSignal([this.#closing.signal, call.signal])
    const onVersion = (version: number): void => {
      this.#seen = Math.max(this.#seen, version)
    }
    try {
      yield* watchDataSet(this.#etcd, { name, prefix, afterVersion, signal: ended.signal, onVersion })
    } finally {
      ended.unlink()
    }
  }

  async close(): Promise<void> {
    this.#closing.abort(kvError('KV_CLOSED', 'the client was closed by this process'))
    await this.#etcd.close()
  }

  /** etcd cannot bound the staleness of a member, so such a read is linearizable. */
  async #range(name: string, range: object, level: ReadLevel, call: Call): Promise<Page> {
    const seen = this.#seen
    const serializable = level === 'local' || level === 'sequential'
    const reply = await this.#call<RangeReply>('kv/range', { ...range, serializable }, call, true)
    const version = this.#saw(reply)
    if (level === 'sequential' && version < seen) return await this.#range(name, range, 'linearizable', call)
    return {
      records: (reply.kvs ?? []).map((pair) => recordOf(name, pair)),
      hasMore: reply.more === true,
      version,
    }
  }

  #saw({ header }: Reply): number {
    this.#seen = Math.max(this.#seen, Number(header.revision))
    return Number(header.revision)
  }

  #call<Answer>(path: string, request: object, call: Call, isRepeatable: boolean): Promise<Answer> {
    return this.#retried((limits) => this.#etcd.call<Answer>(path, request, limits), call, isRepeatable)
  }

  async #retried<Answer>(
    attempt: (limits: EngineCallOptions) => Promise<Answer>,
    call: Call,
    isRepeatable: boolean,
  ): Promise<Answer> {
    const { timeoutMs, signal } = call
    const deadlineMs = nodeClock.monotonicMs() + timeoutMs
    let last: Error | undefined
    for (let leftMs = timeoutMs; leftMs > 0; leftMs = deadlineMs - nodeClock.monotonicMs()) {
      this.#closing.signal.throwIfAborted()
      try {
        const limitMs = Math.ceil(
          isRepeatable ? Math.min(leftMs, Math.max(ATTEMPT_MS, timeoutMs / 2)) : leftMs,
        )
        return await attempt({ timeoutMs: limitMs, ...(signal && { signal }) })
      } catch (cause) {
        signal?.throwIfAborted()
        if (isFenbuError(cause, 'ENGINE_REFUSED')) throw refusalOf(cause)
        if (!isFenbuError(cause, 'ENGINE_UNREACHABLE')) throw cause
        const wasNotSent = (cause.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
        if (!isRepeatable && !wasNotSent) throw kvError('KV_UNKNOWN', cause.message, { cause })
        last = cause
      }
      await sleep(nodeTimers, RETRY_MS)
    }
    const why = last?.message ?? 'no time was left'
    throw kvError('KV_UNAVAILABLE', `no server handled the request in time: ${why}`, { cause: last })
  }
}

/** Returns a function that gives the call with the time that it has left. */
function remainderOf(call: Call): () => Call {
  const deadlineMs = nodeClock.monotonicMs() + call.timeoutMs
  return () => ({ ...call, timeoutMs: Math.ceil(deadlineMs - nodeClock.monotonicMs()) })
}

function refusalOf(cause: Error): Error {
  const { message } = cause
  const reason = recordedAccessReason(cause)
  if (reason === 'wrong-password' || reason === 'no-password')
    return kvError('KV_AUTH_FAILED', message, { cause })
  if (message.includes('database space exceeded')) return kvError('KV_FULL', message, { cause })
  return kvError(message.includes('request is too large') ? 'KV_VALUE_TOO_LARGE' : 'KV_REFUSED', message, {
    cause,
  })
}
