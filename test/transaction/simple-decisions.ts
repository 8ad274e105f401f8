import type { CoordinatorRecord } from '../../src/atomic-commit/index.ts'
import type { CoordinatorLease, DecisionLog } from '../../src/transaction/log/decision-log.ts'
import { SimpleSagaLog } from './simple-saga-log.ts'

interface Office {
  epoch: number
  isHeld: boolean
  readonly commits: Map<string, CoordinatorRecord>
}

/** Decisions in memory, for several processes of one test. Leases end when `abandon` is called. */
export class SimpleDecisions implements DecisionLog {
  readonly sagas: SimpleSagaLog = new SimpleSagaLog()
  readonly offices: Map<string, Office> = new Map()
  /** Called before records are written, and again after; what it throws, the process that writes gets. */
  onWrite: (records: readonly CoordinatorRecord[], when: 'before' | 'after') => void | Promise<void> =
    () => {}

  async acquire(): Promise<CoordinatorLease> {
    const name = `c${this.offices.size + 1}`
    this.offices.set(name, { epoch: 0, isHeld: false, commits: new Map() })
    return this.#held(name)
  }

  async acquireExpired(
    names: readonly string[],
    own: readonly string[],
  ): Promise<readonly CoordinatorLease[]> {
    const free = [...this.offices].filter(([name, { isHeld }]) => !isHeld && !own.includes(name))
    return free
      .filter(([name, { commits }]) => commits.size > 0 || names.includes(name))
      .map(([name]) => this.#held(name))
  }

  /** Nobody has heard of those who hold an office. */
  abandon(): void {
    for (const office of this.offices.values()) office.isHeld = false
  }

  async known(names: readonly string[]): Promise<readonly string[]> {
    return names.filter((name) => this.offices.has(name))
  }

  async close(): Promise<void> {}
  async [Symbol.asyncDispose](): Promise<void> {}

  #held(name: string): CoordinatorLease {
    const office = this.offices.get(name)!
    const epoch = ++office.epoch
    office.isHeld = true
    return {
      name,
      records: [{ type: 'epoch', epoch: epoch - 1 }, ...office.commits.values()],
      write: async (records) => {
        await this.onWrite(records, 'before')
        if (office.epoch !== epoch) return false
        for (const record of records) {
          if (record.type === 'commit') office.commits.set(record.transaction, record)
          else if (record.type === 'end') office.commits.delete(record.transaction)
        }
        await this.onWrite(records, 'after')
        return true
      },
      renew: async () => {
        if (office.epoch === epoch) office.isHeld = true
        return office.epoch === epoch
      },
      release: async () => {
        if (office.epoch === epoch) office.isHeld = false
      },
    }
  }
}
