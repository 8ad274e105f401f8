import type { EtcdEngine } from '../../../platform/engines/etcd/index.ts'
import type { RecordStore, VersionedRecord } from '../../core/index.ts'
import { base64, type Range, type TransactionReply, text as textOf } from './requests.ts'

const ROOT = 'fenbu/records'

/** One etcd key per record; the version is its `mod_revision`. */
export class EtcdRecords implements RecordStore {
  readonly #engine: EtcdEngine

  constructor(engine: EtcdEngine) {
    this.#engine = engine
  }

  async load(key: string): Promise<VersionedRecord | undefined> {
    const { kvs = [] } = await this.#engine.call<Range>('kv/range', { key: keyOf(key) })
    const found = kvs[0]
    return found && { text: textOf(found.value ?? ''), version: found.mod_revision }
  }

  async store(key: string, text: string, version = '0'): Promise<string | undefined> {
    const reply = await this.#engine.call<TransactionReply>('kv/txn', {
      compare: [{ key: keyOf(key), target: 'MOD', result: 'EQUAL', mod_revision: version }],
      success: [{ request_put: { key: keyOf(key), value: base64(text) } }],
    })
    return reply.succeeded ? reply.header.revision : undefined
  }
}

function keyOf(key: string): string {
  return base64(`${ROOT}/${encodeURIComponent(key)}`)
}
