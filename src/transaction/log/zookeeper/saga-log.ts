import { unlessCode } from '../../../platform/base/index.ts'
import { txError, workLeaseMsOf } from '../../../sql/internal.ts'
import type { Decision, Saga, SagaStep } from '../../core/index.ts'
import type { SagaLog, WaitingSaga } from '../saga-log.ts'
import { CAS_FAILED, encoded, inBatches, type JsonNode, type LogTree, ROUNDS_MAX, SAGAS } from './log-tree.ts'
import { isFree, SagaCache, type SagaSummary } from './saga-cache.ts'

/** The JSON data of a saga znode. */
interface Stored {
  readonly steps: readonly SagaStep[]
  readonly attempt: number
  /** Absent while the saga is open. */
  readonly decision?: Decision
  /** The work lease or retry delay, counted from the last change of the znode. */
  readonly dueInMs?: number
  readonly problem?: string
}

/** A server disconnects on a packet above 1 MB. That bounds one saga's data, and the list of all saga names. */
const STEPS_BYTES_MAX = 512 * 1024
const PROBLEM_LENGTH_MAX = 4_000
const SAGAS_MAX = 10_000
/** Most sagas that one poll leases. */
const LEASED_MAX = 100

/** The saga log as one znode per saga, updated by compare-and-set. */
export class ZooKeeperSagaLog implements SagaLog {
  readonly #tree: LogTree
  readonly #workLeaseMs: number
  readonly #cache: SagaCache
  #listed: { readonly pzxid: bigint; readonly names: ReadonlySet<string> } | undefined

  constructor(tree: LogTree, leaseMs: number) {
    this.#tree = tree
    this.#workLeaseMs = workLeaseMsOf(leaseMs)
    this.#cache = new SagaCache(this.#workLeaseMs)
  }

  async add(gid: string, steps: readonly SagaStep[]): Promise<boolean> {
    const stored = { steps, attempt: 0 }
    const data = encoded(stored)
    if (data.length > STEPS_BYTES_MAX)
      throw txError(
        'TX_LOG_FULL',
        `the steps of ${gid} have ${data.length} bytes; the log takes ${STEPS_BYTES_MAX}`,
      )
    if (steps.at(-1)!.number > 1)
      return (await this.#change(gid, ({ decision }) => (decision ? undefined : stored))) !== undefined
    const { client } = this.#tree
    if ((await client.get(SAGAS)).stat.childCount >= SAGAS_MAX)
      throw txError('TX_LOG_FULL', `${gid} cannot begin a step: ${SAGAS_MAX} other sagas are unfinished`)
    return (
      (await unlessCode(client.create(`${SAGAS}/${nameOf(gid)}`, data), 'COORDINATION_NODE_EXISTS')) !==
      undefined
    )
  }

  decide(gid: string, decision: Decision, steps?: readonly SagaStep[]): Promise<Saga | undefined> {
    return this.#change(gid, (old) =>
      old.decision ? undefined : this.#leased({ ...old, decision, steps: steps ?? old.steps }),
    )
  }

  async decisionOf(gid: string): Promise<Decision | undefined> {
    return (await this.#tree.upToDate(() => this.#read(gid)))?.value.decision
  }

  async leaseDue(names: readonly string[]): Promise<readonly Saga[]> {
    const nowMs = await this.#tree.upToDate(async (nowMs) => {
      const unclear = this.#cache.toRefresh(await this.#list(), names, nowMs)
      await inBatches(unclear, async (name) => void (await this.#refresh(name, nowMs)))
      return nowMs
    })
    const taken: Saga[] = []
    // One at a time: together they could exceed the client's limit on bytes in flight.
    for (const name of this.#cache.free(names, nowMs)) {
      if (taken.length === LEASED_MAX) break
      const node = await this.#refresh(name, nowMs)
      if (node === undefined || !isFree(summaryOf(node, nowMs), names, nowMs)) continue
      const saga = await this.#replace(node, this.#leased(node.value))
      if (saga) taken.push(saga)
    }
    return taken
  }

  async postpone(
    { gid, attempt, decision }: Saga,
    left: readonly SagaStep[],
    delayMs: number,
    problem: string,
  ): Promise<void> {
    const later = { decision, steps: left, dueInMs: delayMs, problem: problem.slice(0, PROBLEM_LENGTH_MAX) }
    await this.#change(gid, (old) => (old.attempt === attempt ? { ...old, ...later } : undefined))
  }

  forget(gid: string): Promise<void> {
    this.#cache.forget(nameOf(gid))
    return this.#tree.remove(`${SAGAS}/${nameOf(gid)}`)
  }

  async gids(limit: number): Promise<readonly string[]> {
    return [...(await this.#tree.upToDate(() => this.#list()))].sort().slice(0, limit).map(decodeURIComponent)
  }

  async existing(gids: readonly string[]): Promise<readonly string[]> {
    const names = await this.#tree.upToDate(() => this.#list())
    return gids.filter((gid) => names.has(nameOf(gid)))
  }

  undecided(): Promise<readonly string[]> {
    return this.#tree.upToDate(async (nowMs) => {
      const names = [...(await this.#list())].filter((name) => !this.#cache.isDecided(name))
      const nodes = await inBatches(names, (name) => this.#refresh(name, nowMs))
      return nodes.flatMap((node) => (node && !node.value.decision ? [decodeURIComponent(node.name)] : []))
    })
  }

  waiting(): Promise<readonly WaitingSaga[]> {
    return this.#tree.upToDate(async (nowMs) =>
      (await this.#tree.readAll<Stored>(SAGAS))
        .filter((node) => node !== undefined)
        .sort((a, b) => a.createdMs - b.createdMs)
        .map((node) => ({ ...sagaOf(node, nowMs), problem: node.value.problem })),
    )
  }

  /** Fetches the names only if a child was added or removed. */
  async #list(): Promise<ReadonlySet<string>> {
    const { client } = this.#tree
    const { pzxid } = (await client.get(SAGAS)).stat
    if (this.#listed?.pzxid !== pzxid) {
      this.#listed = { pzxid, names: new Set((await client.children(SAGAS)).children) }
      this.#cache.keepOnly(this.#listed.names)
    }
    return this.#listed.names
  }

  async #refresh(name: string, nowMs: number): Promise<JsonNode<Stored> | undefined> {
    const node = await this.#tree.read<Stored>(SAGAS, name)
    if (node) this.#cache.note(name, summaryOf(node, nowMs))
    else this.#cache.forget(name)
    return node
  }

  #read(gid: string): Promise<JsonNode<Stored> | undefined> {
    return this.#tree.read<Stored>(SAGAS, nameOf(gid))
  }

  #leased(stored: Stored): Stored {
    return { ...stored, attempt: stored.attempt + 1, dueInMs: this.#workLeaseMs }
  }

  /**
   * Updates a saga. Undefined if it is absent or `next` returns undefined. The first read may be stale, which saves a
   * write: the version check catches that on an update, and otherwise the read is repeated.
   */
  async #change(gid: string, next: (old: Stored) => Stored | undefined): Promise<Saga | undefined> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const node = await (round === 0 ? this.#read(gid) : this.#tree.upToDate(() => this.#read(gid)))
      const value = node && next(node.value)
      if (value === undefined && round > 0) return undefined
      const saga = node && value && (await this.#replace(node, value))
      if (saga) return saga
    }
    throw txError('TX_UNAVAILABLE', `other processes change the steps of ${gid} faster than they can be read`)
  }

  /** Undefined if another process changed the znode first. */
  async #replace(node: JsonNode<Stored>, value: Stored): Promise<Saga | undefined> {
    const set = this.#tree.client.set(`${SAGAS}/${node.name}`, encoded(value), { version: node.version })
    const stat = await unlessCode(set, ...CAS_FAILED)
    if (stat) this.#cache.note(node.name, summaryOf({ value, changedMs: stat.mtimeMs }, stat.mtimeMs))
    return stat && sagaOf({ ...node, value }, stat.mtimeMs)
  }
}

function nameOf(gid: string): string {
  return encodeURIComponent(gid)
}

function summaryOf(
  { changedMs, value }: Pick<JsonNode<Stored>, 'changedMs' | 'value'>,
  seenMs: number,
): SagaSummary {
  const dueMs = value.decision && changedMs + value.dueInMs!
  return { seenMs, dueMs, steps: value.steps.map(({ name }) => name) }
}

function sagaOf(
  { name, value: { decision, steps, attempt }, createdMs }: JsonNode<Stored>,
  nowMs: number,
): Saga {
  return { gid: decodeURIComponent(name), decision: decision!, steps, attempt, ageMs: nowMs - createdMs }
}
