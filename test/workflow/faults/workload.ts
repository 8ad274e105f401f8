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
 * - `parent`: the run continues with a signal that has a key, and then has two children, of which the first is a `late child`.
 * - `cancelled parent`: the caller cancels the run while its children wait.
 */
export type Ending =
  | 'paid'
  | 'declined'
  | 'unpaid'
  | 'cancelled'
  | 'paid late'
  | 'cancelled late'
  | 'prepaid'
  | 'parent'
  | 'cancelled parent'
  | 'late child'

export interface Order {
  readonly id: string
  readonly ending: Ending
  /** The time between the start of the wait and the caller's last call, in ms. */
  readonly delayMs?: number
}

const CHILDREN = { parent: ['late child', 'prepaid'], 'cancelled parent': ['cancelled', 'cancelled'] }

/** `beforeReserve` runs in the first step, before the barrier, and `timeoutMs` limits the transactions. `openWorkflows` gets the rest. */
export async function openWorker(
  database: Database,
  { beforeReserve = (_call) => {}, timeoutMs = TRANSACTION_TIMEOUT_MS, ...options } = {},
) {
  const inbox = await openInbox(database.client)
  const workflows = await openWorkflows(database.client, { leaseMs: LEASE_MS, pollMs: POLL_MS, ...options })

  /** Makes the parent find a child unfinished that it does not wait for yet, and wait for it. */
  async function untilAwaited(parent: string) {
    const text = `select id from fenbu_workflow where id = '${parent}' and owner is null and record like '%"endedFrom":1%'`
    while ((await database.query(text)).length === 0) await sleep(POLL_MS)
  }

  async function fulfil(flow, { ending, parent, hasContinued }) {
    const { id } = flow
    if (ending === 'parent' && !hasContinued) {
      await flow.waitFor('begin')
      return flow.continueWith({ ending, hasContinued: true })
    }
    if (ending === 'late child') await flow.step('linger', () => untilAwaited(parent), { retry })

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
    if (ending in CHILDREN) {
      const inputs = CHILDREN[ending].map((each) => ({ ending: each, parent: id }))
      const outcomes = await flow.all('children', workflows.handle(id), inputs)
      if (outcomes.map(({ state }) => state).join() !== 'completed,completed')
        throw new Error('wrong outcomes')
    }
    const limit = ending === 'unpaid' || ending === 'paid late' ? { timeoutMs: 2 * POLL_MS } : {}
    if (ending !== 'prepaid' && ending !== 'late child' && !(await flow.waitFor('paid', limit)))
      throw new Error('declined')
    await step('charge', 3)
    await transaction('confirm', 4)
    if (ending === 'declined') throw new Error('declined')
  }

  const job = (flow) => fulfil(flow, { ending: 'prepaid' })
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
    if (endedAt || operations.some(({ kind }) => kind === 'wait' || kind === 'all')) return
    await sleep(POLL_MS)
  }
}

export async function childrenOf(workflow, id: string): Promise<string[]> {
  const { operations } = await repeating(() => workflow.status(id))
  return operations.flatMap(({ children }) => children?.ids ?? [])
}

async function decide(workflow, { id, ending, delayMs = 0 }: Order): Promise<string> {
  if (ending === 'prepaid') return 'completed'
  if (ending === 'unpaid') return 'failed'
  const pay = () => repeating(() => workflow.signal(id, 'paid', true))
  const cancel = () => repeating(() => workflow.cancel(id))

  await untilWaiting(workflow, id)
  if (ending === 'parent') {
    for (const name of ['paid', 'begin']) await repeating(() => workflow.signal(id, name, true, { key: 1 }))
    return 'completed'
  }
  if (ending === 'cancelled parent') {
    for (const child of await childrenOf(workflow, id)) await untilWaiting(workflow, child)
    await cancel()
    return 'cancelled'
  }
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
