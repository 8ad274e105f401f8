import { operations as coordinationOperations } from '../../../coordination/internal.ts'
import {
  type CoordinationClient,
  openCoordinationEngine,
  type ZooKeeperEngine,
} from '../../../coordination/shared.ts'
import { unlessCode } from '../../../platform/base/index.ts'
import { txError } from '../../../sql/internal.ts'

/** The last segment is the version of the layout; see docs/internals/decision-log.md. */
const ROOT = '/fenbu/transactions/1'
export const HOLDERS: string = `${ROOT}/holders`
export const DECISIONS: string = `${ROOT}/decisions`
export const SAGAS: string = `${ROOT}/sagas`
const CLOCK = `${ROOT}/clock`

const NO_CALL = (): undefined => undefined
export const NO_DATA: Uint8Array = new Uint8Array(0)
/** Most concurrent calls. The client refuses more than a few thousand, and may be shared. */
const CALLS_MAX = 100
/** Most retries of a read that raced with other writers. */
export const ROUNDS_MAX = 10

/** A znode with JSON data. Times are by the servers' clock. */
export interface JsonNode<Value> {
  readonly name: string
  readonly value: Value
  readonly version: number
  readonly createdMs: number
  readonly changedMs: number
}

/** The subtree of a fenbu or ZooKeeper ensemble that holds a decision log. */
export class LogTree {
  readonly client: CoordinationClient
  /** Changes when a backup is restored. Undefined if the servers do not reveal that. */
  readonly identity: string | undefined
  /** Undefined if the application passed in the client. */
  readonly #engine: ZooKeeperEngine | undefined

  private constructor(client: CoordinationClient, identity: string | undefined, engine?: ZooKeeperEngine) {
    this.identity = identity
    this.client = client
    this.#engine = engine
  }

  static async open(to: string | CoordinationClient): Promise<LogTree> {
    // `app.coordination` inherits the deadline of the current RPC call, but the log serves all transactions.
    if (typeof to !== 'string') return new LogTree(to.within(NO_CALL), await identityOf(to))
    const engine = await openCoordinationEngine(to)
    try {
      await engine.ready()
      return new LogTree(engine.client, await identityOf(engine.client), engine)
    } catch (error) {
      await engine.close()
      throw error
    }
  }

  /** Creates the znodes. The clock is last, so its existence implies the others. */
  async create(): Promise<void> {
    for (const path of [HOLDERS, DECISIONS, SAGAS, CLOCK]) await this.client.ensure(path)
  }

  /**
   * Runs reads that see all earlier writes. A server may lag, in ZooKeeper even after a `sync`, but never behind a
   * write of the same session. That write also returns the servers' time.
   */
  async upToDate<Result>(read: (nowMs: number) => Promise<Result>): Promise<Result> {
    await this.client.ready()
    const session = this.client.session?.id
    const clock = await unlessCode(this.client.set(CLOCK, NO_DATA), 'COORDINATION_NO_NODE')
    if (clock === undefined)
      throw txError('TX_LOG_LOST', `there is no decision log in ${this.#engine?.url ?? 'this tree'}`)
    const [result, identity] = await Promise.all([read(clock.mtimeMs), identityOf(this.client)])
    if (identity !== this.identity)
      throw txError(
        'TX_LOG_COPIED',
        'the log was restored from a backup while this process was connected, and may lack decisions',
      )
    if (this.client.session?.id === session) return result
    throw txError('TX_UNAVAILABLE', 'the session was lost while the decision log was read')
  }

  async read<Value>(folder: string, name: string): Promise<JsonNode<Value> | undefined> {
    const node = await unlessCode(this.client.get(`${folder}/${name}`), 'COORDINATION_NO_NODE')
    if (node === undefined) return undefined
    const { version, ctimeMs: createdMs, mtimeMs: changedMs } = node.stat
    const value = JSON.parse(new TextDecoder().decode(node.data)) as Value
    return { name, value, version, createdMs, changedMs }
  }

  /** An undefined element is a znode that was deleted during the read. */
  async readAll<Value>(folder: string): Promise<readonly (JsonNode<Value> | undefined)[]> {
    const { children } = await this.client.children(folder)
    return inBatches(children, (name) => this.read<Value>(folder, name))
  }

  async remove(path: string): Promise<void> {
    await unlessCode(this.client.delete(path), 'COORDINATION_NO_NODE')
  }

  async close(): Promise<void> {
    await this.#engine?.close()
  }
}

/**
 * Restoring a fenbu backup changes this empty znode (ADR 86). ZooKeeper lists its servers there, so it gives no
 * identity.
 */
async function identityOf(client: CoordinationClient): Promise<string | undefined> {
  const { stat } = await client.call(coordinationOperations.exists, {
    path: '/zookeeper/config',
    watch: false,
  })
  return stat.dataLength === 0 ? `${stat.mzxid}` : undefined
}

/** Error codes of a conditional write that lost a race. */
export const CAS_FAILED: readonly string[] = ['COORDINATION_BAD_VERSION', 'COORDINATION_NO_NODE']

export async function inBatches<Item, Result>(
  items: readonly Item[],
  call: (item: Item) => Promise<Result>,
): Promise<readonly Result[]> {
  const results: Result[] = []
  for (let at = 0; at < items.length; at += CALLS_MAX)
    results.push(...(await Promise.all(items.slice(at, at + CALLS_MAX).map(call))))
  return results
}

export function encoded(value: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value))
}
