import type { CoordinatorRecord } from '../../src/protocols/atomic-commit/index.ts'
import type { CoordinatorLease, DecisionLog } from '../../src/transaction/log/decision-log.ts'
import { SimpleSagaLog } from './simple-saga-log.ts'

interface Lease {
  epoch: number
  isHeld: boolean
  readonly commits: Map<string, CoordinatorRecord>
}

/** Decisions in memory, for several processes of one test. Leases end when `abandon` is called. */
export class SimpleDecisions implements DecisionLog {
  readonly sagas: SimpleSagaLog = new SimpleSagaLog()
  readonly leases: Map<string, Lease> = new Map()
  /** Called before and after records are written; an error that it throws reaches the writer. */
  onWrite: (records: readonly CoordinatorRecord[], when: 'before' | 'after') => void | Promise<void> =
    () => {}

  async acquire(): Promise<CoordinatorLease> {
    const name = `c${this.leases.size + 1}`
    this.leases.set(name, { epoch: 0, isHeld: false, commits: new Map() })
    return this.#held(name)
  }

  async acquireExpired(
    names: readonly string[],
    own: readonly string[],
  ): Promise<readonly CoordinatorLease[]> {
    const free = [...this.leases].filter(([name, { isHeld }]) => !isHeld && !own.includes(name))
    return free
      .filter(([name, { commits }]) => commits.size > 0 || names.includes(name))
      .map(([name]) => this.#held(name))
  }

  /** Expires all leases. */
  abandon(): void {
    for (const lease of this.leases.values()) lease.isHeld = false
  }

  async known(names: readonly string[]): Promise<readonly string[]> {
    return names.filter((name) => this.leases.has(name))
  }

  async coordinators() {
    return [...this.leases].map(([name, { epoch, isHeld, commits }]) => ({
      name,
      epoch,
      lives: isHeld,
      isFinished: !isHeld && commits.size === 0,
      missing: [],
    }))
  }

  async close(): Promise<void> {}
  async [Symbol.asyncDispose](): Promise<void> {}

  #held(name: string): CoordinatorLease {
    const lease = this.leases.get(name)!
    const epoch = ++lease.epoch
    lease.isHeld = true
    return {
      name,
      records: [{ type: 'epoch', epoch: epoch - 1 }, ...lease.commits.values()],
      write: async (records) => {
        await this.onWrite(records, 'before')
        if (lease.epoch !== epoch) return false
        for (const record of records) {
          if (record.type === 'commit') lease.commits.set(record.transaction, record)
          else if (record.type === 'end') lease.commits.delete(record.transaction)
        }
        await this.onWrite(records, 'after')
        return true
      },
      renew: async () => {
        if (lease.epoch === epoch) lease.isHeld = true
        return lease.epoch === epoch
      },
      release: async () => {
        if (lease.epoch === epoch) lease.isHeld = false
      },
    }
  }
}
