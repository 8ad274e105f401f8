import { claimMsOf, isDue } from '../claim.ts'
import type { Decision, Saga, SagaStep } from '../core/index.ts'
import { txError } from '../errors.ts'
import type { SagaLog, WaitingSaga } from '../saga-log.ts'
import { encoded, type Found, type LogTree, OVERTAKEN, ROUNDS_MAX, SAGAS, unless } from './log-tree.ts'

/** What the node of a saga says. */
interface Stored {
  readonly steps: readonly SagaStep[]
  readonly attempt: number
  /** It is open without one. */
  readonly decision?: Decision
  /** So long after the last change of the node somebody else may go on with it. */
  readonly dueInMs?: number
  readonly problem?: string
}

/** A packet holds 1 MB, and a server hangs up on more: the steps of a saga with its problem, or the names of all sagas. */
const STEPS_BYTES_MAX = 512 * 1024
const PROBLEM_LENGTH_MAX = 4_000
const SAGAS_MAX = 10_000
/** Sagas that a process takes at a time. */
const TAKEN_MAX = 100

/** A node for each saga, changed by compare-and-set. */
export class TreeSagaLog implements SagaLog {
  readonly #tree: LogTree
  readonly #claimMs: number

  constructor(tree: LogTree, leaseMs: number) {
    this.#tree = tree
    this.#claimMs = claimMsOf(leaseMs)
  }

  async add(gid: string, steps: readonly SagaStep[]): Promise<boolean> {
    const stored = { steps, attempt: 0 }
    const data = encoded(stored)
    if (data.length > STEPS_BYTES_MAX)
      throw txError(
        'TX_LOG_FULL',
        `the steps of ${gid} have ${data.length} bytes; the log takes ${STEPS_BYTES_MAX}`,
      )
    if (steps.length > 1)
      return (await this.#change(gid, ({ decision }) => (decision ? undefined : stored))) !== undefined
    const { client } = this.#tree
    if ((await client.get(SAGAS)).stat.childCount >= SAGAS_MAX)
      throw txError(
        'TX_LOG_FULL',
        `${gid} can begin no step: those of ${SAGAS_MAX} others are not at their end`,
      )
    return (
      (await unless(['COORDINATION_NODE_EXISTS'], client.create(`${SAGAS}/${nameOf(gid)}`, data))) !==
      undefined
    )
  }

  decide(gid: string, decision: Decision): Promise<Saga | undefined> {
    return this.#change(gid, (old) => (old.decision ? undefined : this.#claimed({ ...old, decision })))
  }

  async decisionOf(gid: string): Promise<Decision | undefined> {
    return (await this.#tree.upToDate(() => this.#read(gid)))?.value.decision
  }

  async take(names: readonly string[]): Promise<readonly Saga[]> {
    const { nodes, nowMs } = await this.#all()
    const due = nodes
      .filter((node) => node.value.decision !== undefined && isDue(dueMsOf(node), nowMs))
      .filter(({ value }) => value.steps.every(({ name }) => names.includes(name)))
      .sort((a, b) => dueMsOf(a) - dueMsOf(b))
      .slice(0, TAKEN_MAX)
    const taken: Saga[] = []
    // In turn: together they may be more bytes than a client has under way.
    for (const node of due) {
      const saga = await this.#replace(node, this.#claimed(node.value))
      if (saga) taken.push(saga)
    }
    return taken
  }

  async postpone(
    { gid, attempt }: Saga,
    left: readonly SagaStep[],
    delayMs: number,
    problem: string,
  ): Promise<void> {
    const later = { steps: left, dueInMs: delayMs, problem: problem.slice(0, PROBLEM_LENGTH_MAX) }
    await this.#change(gid, (old) => (old.attempt === attempt ? { ...old, ...later } : undefined))
  }

  forget(gid: string): Promise<void> {
    return this.#tree.remove(`${SAGAS}/${nameOf(gid)}`)
  }

  async waiting(): Promise<readonly WaitingSaga[]> {
    const { nodes, nowMs } = await this.#all()
    return nodes
      .sort((a, b) => a.createdMs - b.createdMs)
      .map((node) => ({ ...sagaOf(node, nowMs), problem: node.value.problem }))
  }

  #all(): Promise<{ readonly nodes: Found<Stored>[]; readonly nowMs: number }> {
    return this.#tree.upToDate(async (nowMs) => {
      const nodes = await this.#tree.readAll<Stored>(SAGAS)
      return { nodes: nodes.filter((node) => node !== undefined), nowMs }
    })
  }

  #read(gid: string): Promise<Found<Stored> | undefined> {
    return this.#tree.read<Stored>(SAGAS, nameOf(gid))
  }

  #claimed(stored: Stored): Stored {
    return { ...stored, attempt: stored.attempt + 1, dueInMs: this.#claimMs }
  }

  /**
   * Undefined if it is not there, or `next` leaves it as it is. The first read may be stale, which saves a write: that is
   * found out if something is changed, and not believed otherwise.
   */
  async #change(gid: string, next: (old: Stored) => Stored | undefined): Promise<Saga | undefined> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const node = await (round === 0 ? this.#read(gid) : this.#tree.upToDate(() => this.#read(gid)))
      const value = node && next(node.value)
      if (value === undefined && round > 0) return undefined
      const saga = node && value && (await this.#replace(node, value))
      if (saga) return saga
    }
    throw txError('TX_UNAVAILABLE', `others change the steps of ${gid} faster than they are read`)
  }

  /** Undefined if somebody else was faster. */
  async #replace(node: Found<Stored>, value: Stored): Promise<Saga | undefined> {
    const set = this.#tree.client.set(`${SAGAS}/${node.name}`, encoded(value), { version: node.version })
    const stat = await unless(OVERTAKEN, set)
    return stat && sagaOf({ ...node, value }, stat.mtimeMs)
  }
}

function nameOf(gid: string): string {
  return encodeURIComponent(gid)
}

function dueMsOf({ changedMs, value }: Found<Stored>): number {
  return changedMs + value.dueInMs!
}

function sagaOf(
  { name, value: { decision, steps, attempt }, createdMs }: Found<Stored>,
  nowMs: number,
): Saga {
  return { gid: decodeURIComponent(name), decision: decision!, steps, attempt, ageMs: nowMs - createdMs }
}
