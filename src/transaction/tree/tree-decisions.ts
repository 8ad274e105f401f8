import { randomUUID } from 'node:crypto'
import type { CoordinationClient } from '../../engines/index.ts'
import type { Decisions, DecisionView, HeldOffice, Holder } from '../decisions.ts'
import { txError } from '../errors.ts'
import type { CommitRecord } from '../last-agent.ts'
import type { SagaLog } from '../saga-log.ts'
import {
  DECISIONS,
  encoded,
  type Found,
  HOLDERS,
  inBatches,
  LogTree,
  NO_DATA,
  OVERTAKEN,
  ROUNDS_MAX,
  unless,
} from './log-tree.ts'
import { decidedIn, decisionPath, type Tenure, TreeOffice } from './tree-office.ts'
import { TreeSagaLog } from './tree-saga-log.ts'

interface FoundHolder extends Found<Tenure> {
  readonly lives: boolean
  /** Its lease begins in the future: the clock was set back. */
  readonly isAhead: boolean
}

type Change = Parameters<CoordinationClient['multi']>[0][number]

/** Decisions in the coordination tree, and so on a majority of the servers of fenbu or ZooKeeper (ADR 120). */
export class TreeDecisions implements Decisions, DecisionView {
  readonly sagas: SagaLog
  readonly #tree: LogTree
  readonly #databases: readonly string[]
  readonly #leaseMs: number

  private constructor(tree: LogTree, databases: readonly string[], leaseMs: number) {
    this.sagas = new TreeSagaLog(tree, leaseMs)
    this.#tree = tree
    this.#databases = databases
    this.#leaseMs = leaseMs
  }

  /** For a process that can reach the databases of these names. Makes the log when needed. */
  static async open(
    to: string | CoordinationClient,
    databases: readonly string[],
    leaseMs: number,
  ): Promise<TreeDecisions> {
    const tree = await LogTree.open(to)
    try {
      await tree.make()
      return new TreeDecisions(tree, databases, leaseMs)
    } catch (error) {
      await tree.close()
      throw error
    }
  }

  /** Makes no log: a misspelled path must not look like one that knows of nothing. */
  static async view(to: string | CoordinationClient): Promise<DecisionView> {
    return new TreeDecisions(await LogTree.open(to), [], 0)
  }

  async take(): Promise<HeldOffice> {
    for (const holder of await this.#free()) {
      const held = await this.#takeFrom(holder)
      if (held) return held
    }
    const office = randomUUID().replaceAll('-', '')
    return this.#hold(office, 1, { type: 'create', path: `${DECISIONS}/${office}`, data: NO_DATA })
  }

  async takeAbandoned(names: readonly string[], own: readonly string[]): Promise<readonly HeldOffice[]> {
    const taken: HeldOffice[] = []
    for (const holder of await this.#free()) {
      const { office, leaseMs } = holder.value
      const isWanted = !own.includes(office) && (leaseMs !== null || names.includes(office))
      const held = isWanted && (await this.#takeFrom(holder))
      if (held) taken.push(held)
    }
    return taken
  }

  async known(names: readonly string[]): Promise<readonly string[]> {
    const { children } = await this.#tree.upToDate(() => this.#tree.client.children(DECISIONS))
    return names.filter((name) => children.includes(name))
  }

  async holders(databases: readonly string[]): Promise<readonly Holder[]> {
    return (await this.#holders()).map(({ value, lives }) => ({
      name: value.office,
      epoch: value.epoch,
      lives,
      isFinished: value.leaseMs === null,
      missing: value.databases.filter((each) => !databases.includes(each)),
    }))
  }

  async forgetIdentity(database: string): Promise<void> {
    for (const { name, value, version, lives } of await this.#holders()) {
      if (lives) continue
      const databases = value.databases.filter((each) => !each.startsWith(`${database}@`))
      // The change would begin its lease anew.
      const data = encoded({ ...value, databases, leaseMs: value.leaseMs === null ? null : 0 })
      await unless(OVERTAKEN, this.#tree.client.set(`${HOLDERS}/${name}`, data, { version }))
    }
  }

  decided(office: string): Promise<readonly CommitRecord[]> {
    return decidedIn(this.#tree, office)
  }

  async committed(transactions: readonly string[]): Promise<readonly string[]> {
    const found = await this.#tree.upToDate(() =>
      inBatches(transactions, (each) => this.#tree.client.exists(decisionPath(each))),
    )
    return transactions.filter((_, at) => found[at] !== undefined)
  }

  close(): Promise<void> {
    return this.#tree.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** One for each office. One that changes hands meanwhile must not be left out: it would seem to be of another log. */
  #holders(): Promise<readonly FoundHolder[]> {
    return this.#tree.upToDate(async (nowMs) => {
      for (let round = 0; round < ROUNDS_MAX; round++) {
        const nodes = await this.#tree.readAll<Tenure>(HOLDERS)
        if (nodes.includes(undefined)) continue
        return nodes.filter((node) => node !== undefined).map((node) => judged(node, nowMs))
      }
      throw txError(
        'TX_UNAVAILABLE',
        'the offices in the log of decisions change hands faster than they are read',
      )
    })
  }

  /** Only who knows all databases of an office can finish its work. */
  async #free(): Promise<readonly FoundHolder[]> {
    const holders = await this.#holders()
    // Such a lease is counted from now on.
    for (const { name, value, version } of holders.filter(({ isAhead }) => isAhead))
      await unless(OVERTAKEN, this.#tree.client.set(`${HOLDERS}/${name}`, encoded(value), { version }))
    return holders.filter(
      ({ value, lives }) => !lives && value.databases.every((each) => this.#databases.includes(each)),
    )
  }

  /** Undefined if somebody else was faster, or the holder has been heard of again. */
  #takeFrom({ name, value, version }: FoundHolder): Promise<HeldOffice | undefined> {
    const dismissal = { type: 'delete', path: `${HOLDERS}/${name}`, version } as const
    return unless(OVERTAKEN, this.#hold(value.office, value.epoch + 1, dismissal))
  }

  async #hold(office: string, epoch: number, vacancy: Change): Promise<HeldOffice> {
    // Epochs and versions come a second time in a tree that was restored from a backup; this name does not.
    const path = `${HOLDERS}/${randomUUID()}`
    const tenure = { office, epoch, databases: this.#databases, leaseMs: this.#leaseMs }
    await this.#tree.client.multi([vacancy, { type: 'create', path, data: encoded(tenure) }])
    return TreeOffice.read(this.#tree, path, tenure)
  }
}

function judged(node: Found<Tenure>, nowMs: number): FoundHolder {
  const leaseMs = node.value.leaseMs ?? 0
  const lives = leaseMs > 0 && nowMs < node.changedMs + leaseMs
  return { ...node, lives, isAhead: lives && nowMs < node.changedMs - leaseMs }
}
