import { onTestFinished } from 'vitest'
import { NODE_WORLD } from '../../src/sql/world.ts'
import { resolveTransactionsOptions, type TransactionsOptions } from '../../src/transaction/options.ts'
import { databasesOf } from '../../src/transaction/resource/databases.ts'
import { Transactions } from '../../src/transaction/transactions.ts'
import { SimpleDecisions } from './simple-decisions.ts'

const TIMES = { timeoutMs: 600_000, lockTimeoutMs: 600_000, commitTimeoutMs: 600_000, leaseMs: 60_000_000 }

/** Transactions that time out when the test triggers it. */
export async function connectWithManualTimeout(
  databases: TransactionsOptions['databases'],
): Promise<{ readonly transactions: Transactions; timeOut(): void }> {
  let nowMs = 0
  const world = { ...NODE_WORLD, clock: { ...NODE_WORLD.clock, monotonicMs: () => nowMs } }
  const options = resolveTransactionsOptions({ log: 'sqlite:unused', databases, ...TIMES })
  const transactions = new Transactions(new SimpleDecisions(), databasesOf(databases), options, world)
  onTestFinished(() => transactions.close())
  return {
    transactions: await transactions.open(),
    timeOut() {
      nowMs += TIMES.timeoutMs + 1
    },
  }
}

/** A latch: one task of a test waits for it, and another releases it. */
export function gate(): { readonly opened: Promise<void>; open(): void } {
  let open = (): void => {}
  const opened = new Promise<void>((resolve) => {
    open = resolve
  })
  return { opened, open }
}
