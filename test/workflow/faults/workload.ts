// The workflow of all fault tests, and its caller. Each action and each compensation adds a row to the table `effect`.
import { setTimeout as sleep } from 'node:timers/promises'
import { openInbox } from '../../../src/transaction/index.ts'
import { openWorkflows } from '../../../src/workflow/index.ts'
import type { Database } from './databases.ts'

export const LEASE_MS = 400
export const POLL_MS = 40
/** No injected fault may use up the attempts. A killed worker keeps the run of a transaction for its `timeoutMs`. */
const retry = { attempts: 100, delayMs: 10 }
const TRANSACTION_TIMEOUT_MS = 1_000
/** Ends the calls of a failed test, whose database never returns. */
const REPEATS_MAX = 1_500

/**
 * - `paid`, `declined`: the caller sends the signal. A declined order throws after its last transaction.
 * - `unpaid`: the wait times out.
 * - `cancelled`: the caller cancels the waiting run.
 * - `paid late`, `cancelled late`: the call races with the timeout, or with the operations after the signal.
 * - `prepaid`: the run does not wait.
 */
export type Ending = 'paid' | 'declined' | 'unpaid' | 'cancelled' | 'paid late' | 'cancelled late' | 'prepaid'

export interface Order {
  readonly id: string
  readonly ending: Ending
  /** The time between the start of the wait and the caller's last call, in ms. */
  readonly delayMs?: number
}

/** `beforeReserve` runs in the first step, before the barrier, and `timeoutMs` limits the transactions. `openWorkflows` gets the rest. */
export async function openWorker(
  database: Database,
  { beforeReserve = (_call) => {}, timeoutMs = TRANSACTION_TIMEOUT_MS, ...options } = {},
) {
  const inbox = await openInbox(database.client)
  const workflows = await openWorkflows(database.client, { leaseMs: LEASE_MS, pollMs: POLL_MS, ...options })

  async function fulfil(flow, { id, ending }: Order) {
    const add = async (tx, operation: number, amount: number) => {
      await database.query(
        `insert into effect (run, operation, amount) values ('${id}', ${operation}, ${amount})`,
        tx,
      )
    }
    const guardedAdd = inbox.guarded(add)
    const step = (name: string, operation: number, before?) => {
      const action = async (call) => {
        await before?.(call)
        await guardedAdd(operation, 1)
      }
      return flow.step(name, action, { retry, compensate: () => guardedAdd(operation, -1) })
    }
    const transaction = (name: string, operation: number) =>
      flow.transaction(name, (tx) => add(tx, operation, 1), {
        retry,
        timeoutMs,
        compensate: (_, tx) => add(tx, operation, -1),
      })

    await step('reserve', 1, beforeReserve)
    await transaction('place', 2)
    const limit = ending === 'unpaid' || ending === 'paid late' ? { timeoutMs: 2 * POLL_MS } : {}
    if (ending !== 'prepaid' && !(await flow.waitFor('paid', limit))) throw new Error('declined')
    await step('charge', 3)
    await transaction('confirm', 4)
    if (ending === 'declined') throw new Error('declined')
  }

  const job = (flow, { at }) => fulfil(flow, { id: at.toISOString(), ending: 'prepaid' })
  return {
    workflows,
    job,
    define: (name = 'fulfil') => workflows.define(name, fulfil),
    schedule: (overlap) => workflows.schedule('tick', '* * * * * *', job, { overlap }),
    async close() {
      await workflows.close()
      await inbox.close()
    },
  }
}

/** Makes the calls of an order, all of which are safe to repeat, and waits for its end. Returns the outcome that their answers imply. */
export async function placeOrder(workflow, order: Order): Promise<string> {
  await repeating(() => workflow.start(order.id, order))
  const outcome = await decide(workflow, order)

  await workflow.result(order.id).catch((error) => {
    if (error.message !== 'declined' && error.code !== 'WORKFLOW_CANCELLED') throw error
  })
  return outcome
}

export async function untilWaiting(workflow, id: string): Promise<void> {
  for (;;) {
    const { operations, endedAt } = await repeating(() => workflow.status(id))
    if (endedAt || operations.some(({ kind }) => kind === 'wait')) return
    await sleep(POLL_MS)
  }
}

async function decide(workflow, { id, ending, delayMs = 0 }: Order): Promise<string> {
  if (ending === 'prepaid') return 'completed'
  if (ending === 'unpaid') return 'failed'
  const pay = () => repeating(() => workflow.signal(id, 'paid', true))
  const cancel = () => repeating(() => workflow.cancel(id))

  await untilWaiting(workflow, id)
  if (ending === 'cancelled late') await pay()
  await sleep(delayMs)
  if (ending === 'cancelled late') return (await isAccepted(cancel())) ? 'cancelled' : 'completed'
  if (ending === 'paid late') return (await isAccepted(pay())) ? 'completed' : 'failed'

  await (ending === 'cancelled' ? cancel() : pay())
  return { paid: 'completed', declined: 'failed', cancelled: 'cancelled' }[ending]
}

function isAccepted(call: Promise<void>): Promise<boolean> {
  return call.then(
    () => true,
    (error) => (error.code === 'WORKFLOW_TOO_LATE' ? false : Promise.reject(error)),
  )
}

async function repeating(call) {
  for (let repeats = 0; ; repeats++) {
    try {
      return await call()
    } catch (error) {
      if (error.code !== 'WORKFLOW_UNAVAILABLE' || repeats === REPEATS_MAX) throw error
    }
    await sleep(POLL_MS)
  }
}
