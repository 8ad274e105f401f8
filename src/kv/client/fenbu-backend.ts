import { isFenbuError, shown } from '../../platform/base/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import {
  AP_TYPES,
  type ApReport,
  type DataFrameOf,
  type DataRecord,
  decodeDots,
  decodeRecords,
  encodeDots,
  encodeOperations,
  joined,
  type KeyRange,
  kvError,
  levelFields,
  type Page,
  type ReadLevel,
  type WriteOperation,
  type WriteResult,
} from '../../protocols/data-sets/index.ts'
import type { ApBackend, ApTarget, Call, DataBackend } from '../data-sets/backend.ts'
import type { FenbuUrl } from '../data-sets/url.ts'
import { DataClient } from './data-client.ts'

/** Timeout of a poll for changes, in ms. A server answers it within about two seconds. */
const POLL_TIMEOUT_MS = 10_000
/** After a poll has timed out the next gets twice the time, up to this, so that a large page crosses a slow link. */
const POLL_TIMEOUT_MS_MAX = 160_000
const NO_DOTS: Uint8Array = new Uint8Array(0)

/** CP and AP data sets on fenbu servers. */
export class FenbuBackend implements DataBackend, ApBackend {
  readonly ap: ApBackend = this
  readonly #client: DataClient
  readonly #namespace: string
  /** The highest version that this client has read or written, for sequential reads. */
  #seen = 0

  constructor(url: FenbuUrl, tls: TlsOptions | undefined) {
    this.#client = new DataClient(url, tls)
    this.#namespace = url.namespace
  }

  async ready(call: Call): Promise<void> {
    await this.#client.call({ type: 'ping' }, 'ok', call)
  }

  async get(name: string, key: string, level: ReadLevel, call: Call): Promise<Page> {
    const request = {
      type: 'get',
      set: this.#namespace + name,
      ...levelFields(level),
      seen: this.#seen,
      key,
    } as const
    return pageOf(this.#saw(await this.#client.call(request, 'page', call)))
  }

  async list(name: string, range: KeyRange, level: ReadLevel, call: Call): Promise<Page> {
    const read = { set: this.#namespace + name, ...levelFields(level), seen: this.#seen }
    return pageOf(this.#saw(await this.#client.call({ type: 'list', ...read, ...range }, 'page', call)))
  }

  async write(name: string, operations: readonly WriteOperation[], call: Call): Promise<WriteResult> {
    const request = {
      type: 'write',
      set: this.#namespace + name,
      operations: encodeOperations(operations),
    } as const
    const { failed, version, changed, latest } = await this.#client.call(request, 'written', call)
    this.#saw({ version: latest })
    return { failed: failed === 0 ? undefined : failed - 1, version, changed }
  }

  async *watch(
    name: string,
    prefix: string,
    afterVersion: number,
    { signal }: Call,
  ): AsyncIterable<readonly DataRecord[]> {
    let version = afterVersion
    let timeoutMs = POLL_TIMEOUT_MS
    let clusterId = this.#client.clusterId
    for (;;)
      try {
        signal?.throwIfAborted()
        const request = {
          type: 'changes',
          set: this.#namespace + name,
          prefix,
          afterVersion: version,
        } as const
        const page = this.#saw(await this.#client.call(request, 'page', { timeoutMs, signal }))

        // Another cluster may have issued this watch's version too, and would then accept it.
        clusterId ??= this.#client.clusterId
        if (clusterId !== this.#client.clusterId) throw replaced(name)
        version = page.version
        timeoutMs = POLL_TIMEOUT_MS
        yield decodeRecords(page.records)
      } catch (error) {
        if (signal?.aborted || !isFenbuError(error, 'KV_UNAVAILABLE')) throw error
        if (isFenbuError(error.cause, 'KV_TIMEOUT')) timeoutMs = Math.min(2 * timeoutMs, POLL_TIMEOUT_MS_MAX)
      }
  }

  async apGet(target: ApTarget, key: string, call: Call): Promise<Page> {
    return pageOf(await this.#client.call({ type: 'apGet', ...this.#fieldsOf(target), key }, 'page', call))
  }

  async apList(target: ApTarget, range: KeyRange, call: Call): Promise<Page> {
    return pageOf(
      await this.#client.call({ type: 'apList', ...this.#fieldsOf(target), ...range }, 'page', call),
    )
  }

  async apUpdate(target: ApTarget, key: string, value: string, call: Call): Promise<number> {
    const { convergeMs } = target
    const request = { type: 'apUpdate', ...this.#fieldsOf(target), convergeMs, key, value } as const
    const answer = await this.#client.call(request, 'updated', call)
    target.ownWrites &&= joined(target.ownWrites, decodeDots(answer.dots))
    return Number(answer.value)
  }

  async apStatus(target: ApTarget, call: Call): Promise<ApReport> {
    const request = { type: 'apStatus', ...this.#fieldsOf(target), required: NO_DOTS } as const
    return JSON.parse((await this.#client.call(request, 'report', call)).json) as ApReport
  }

  close(): Promise<void> {
    return this.#client.close()
  }

  #saw<Answer extends { readonly version: number }>(answer: Answer): Answer {
    this.#seen = Math.max(this.#seen, answer.version)
    return answer
  }

  #fieldsOf({ name, crdt, ownWrites }: ApTarget): Omit<DataFrameOf<'apStatus'>, 'type' | 'id'> {
    const required = ownWrites === undefined ? NO_DOTS : encodeDots(ownWrites)
    return { set: this.#namespace + name, crdt: AP_TYPES.indexOf(crdt), required }
  }
}

function replaced(name: string): Error {
  return kvError(
    'KV_WATCH_BEHIND',
    `the servers were restored or started empty during the watch of ${shown(name)}; list the keys and watch again`,
  )
}

function pageOf({ records, hasMore, version }: DataFrameOf<'page'>): Page {
  return { records: decodeRecords(records), hasMore: hasMore === 1, version }
}
