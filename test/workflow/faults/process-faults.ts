// Kills, freezes or disconnects a worker process at each write. Each case has a workflow name of its own, which the surviving
// worker defines only after the fault. So the faulty process makes every write up to its point, however slow the machine is.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { below, pick, seededRandom } from '../../../sim/simulator/random.ts'
import { firstSeed } from '../../effort.ts'
import { namedWait } from '../../named-wait.ts'
import { closing } from '../../sql/clients/databases.ts'
import { frozen } from '../../transaction/frozen.ts'
import { expectConsistent, openChecker } from './checker.ts'
import { type Database, openDatabase } from './databases.ts'
import type { Fault, Task } from './worker-main.ts'
import { workerProcesses } from './worker-process.ts'
import { childrenOf, LEASE_MS, openWorker, POLL_MS, placeOrder } from './workload.ts'
import { containsWrite, type Hit } from './write-watcher.ts'

export const FAULTS: readonly Fault[] = ['killed', 'frozen', 'disconnected']
/** Number of worker processes that have their faults at the same time. */
export const BATCH_SIZE = 9

const ONCE = { paid: 1, declined: 1, unpaid: 1, cancelled: 1 }
const PER_ACTION = { ...ONCE, paid: 2, declined: 2 }
const PER_COMPENSATION = { declined: 2, unpaid: 1, cancelled: 1 }
const PER_PARENT = { parent: 1, 'cancelled parent': 1 }
/** For each write: how often it occurs at least in a run with each ending. */
const WRITES = {
  insert: ONCE,
  // On a slow machine, the wait of an unpaid order may time out before the run is released.
  claim: { paid: 1, declined: 1, cancelled: 1 },
  suspension: { paid: 1, declined: 1, cancelled: 1 },
  'step announcement': PER_ACTION,
  'guarded action': PER_ACTION,
  renewal: ONCE,
  'transaction announcement': PER_ACTION,
  transaction: PER_ACTION,
  signal: { paid: 1, declined: 1 },
  cancel: { cancelled: 1 },
  timeout: { unpaid: 1 },
  outcome: { declined: 1, unpaid: 1 },
  'compensation announcement': { declined: 4, unpaid: 2, cancelled: 2 },
  'compensating transaction': PER_COMPENSATION,
  'guarded compensation': PER_COMPENSATION,
  finish: ONCE,
  progress: ONCE,
  continuation: { parent: 1 },
  'start of children': PER_PARENT,
  'mark of a child': { parent: 1 },
  'wait for a child': { parent: 1 },
  'cancellation of a child': { 'cancelled parent': 2 },
  'waking finish': { ...PER_PARENT, parent: 2 },
  'outcomes of children': PER_PARENT,
}
/** On MySQL, the claim has a transaction too. The other writes commit by themselves. */
const IN_TRANSACTION = [
  'transaction',
  'compensating transaction',
  'guarded action',
  'guarded compensation',
  'start of children',
  'waking finish',
  'outcomes of children',
]

/** One task for each point. The seed selects the ending of its run, and which occurrence of the write gets the fault. */
export function tasksOf(fault: Fault, dialect: Database['dialect']): Task[] {
  const random = seededRandom(`${firstSeed}/${fault}`)
  return Object.entries(WRITES).flatMap(([write, counts]) => {
    const hasCommit = (dialect === 'mysql' && write === 'claim') || IN_TRANSACTION.includes(write)
    return ['before', ...(hasCommit ? ['during'] : []), 'after'].map((phase) => {
      const [ending, count] = pick(random, Object.entries(counts))
      const skips = below(random, count)
      const order = { id: `${ending}, ${fault} ${phase} ${write} ${skips + 1}, seed ${firstSeed}`, ending }
      return { fault, point: { write, phase }, skips, order }
    })
  })
}

/** Runs the tasks in batches, and checks the tables. `beforeRecovery` is called when all faults of a batch have occurred. */
export async function expectRecovery(
  url: string,
  tasks: readonly Task[],
  { poolSize = 3, beforeRecovery = async () => {} } = {},
) {
  const checker = await openChecker(url)
  // The time limit includes the wait for the pool. On a slow machine, a short one would put compensations into a growing backoff.
  const survivor = await closing(
    openWorker(await closing(openDatabase(url, poolSize)), { timeoutMs: 10_000 }),
  )
  const startProcess = await workerProcesses(url, poolSize)
  const idleProcesses = []
  const outcomes = {}

  async function inject(task: Task) {
    const { fault, point, order } = task
    const worker = idleProcesses.pop() ?? startProcess()
    worker.begin(task)
    const hit = await worker.next(`the fault of "${order.id}"`).catch(async (error) => {
      const rows = await checker.query(`select * from fenbu_workflow where name = '${order.id}'`)
      throw new Error(`${error.message}; its runs at ${Date.now()}: ${JSON.stringify(rows)}`)
    })
    expect(hit, order.id).toMatchObject(point)
    if (fault === 'disconnected') return { ...task, worker }

    if (fault === 'killed') expect(await worker.exited).toEqual([null, 'SIGKILL'])
    else await frozen(worker.child)
    const row = await rowOf(checker, order.id)
    // The mark competes with the writes of the running child, so its statement may have changed no row.
    const mayHaveLost = point.write === 'mark of a child' && point.phase === 'after'
    if (hit.record && !mayHaveLost)
      expect(await hasStored(checker, hit), order.id).toBe(point.phase === 'after')
    return { ...task, worker, hit, row }
  }

  async function recover({ fault, order, worker, hit, row }) {
    const { id } = order
    const workflow = survivor.define(id)
    const finished = namedWait(`the end of "${id}"`, placeOrder(workflow, order))
    if (fault === 'frozen') {
      // The survivor gets as far as the locks of the frozen process allow. PostgreSQL releases the lock of a run by itself.
      if (hit.locksRun && checker.dialect !== 'postgres')
        await sleep(Math.max(0, row?.owner ? row.due_ms - Date.now() : 0) + LEASE_MS)
      // The frozen process may be in a transaction of another run of the family, which has no time limit.
      else if (order.ending.endsWith('parent')) await Promise.race([finished, sleep(3 * LEASE_MS)])
      else if (hit.phase === 'during' || hit.locksBarrier) await untilTakenOver(checker, id, row)
      else await finished
      worker.child.kill('SIGCONT')
    }

    outcomes[id] = await finished
    for (const child of await childrenOf(workflow, id)) outcomes[child] = outcomes[id]
    if (fault === 'killed') return
    expect(await worker.next(`the end of "${id}" in its first worker`)).toEqual({ outcome: outcomes[id] })
    idleProcesses.push(worker)
  }

  // SQLite's write lock and InnoDB's gap locks would let a frozen process keep the others from their points.
  const batchSize = checker.dialect === 'postgres' ? BATCH_SIZE : 1
  for (let first = 0; first < tasks.length; first += batchSize) {
    const injected = await Promise.all(tasks.slice(first, first + batchSize).map(inject))
    await beforeRecovery()
    await Promise.all(injected.map(recover))
  }
  await expectConsistent(checker, outcomes)
}

async function rowOf(database: Database, id: string) {
  return (await database.query(`select owner, due_ms, record from fenbu_workflow where id = '${id}'`))[0]
}

/** Confirms in the table on which side of the write the process has stopped. */
async function hasStored(database: Database, { record }: Hit): Promise<boolean> {
  const [row] = await database.query(
    `select record from fenbu_workflow where record like '%"uid":"${record.uid}"%'`,
  )
  return row !== undefined && containsWrite(JSON.parse(row.record), record)
}

async function untilTakenOver(database: Database, id: string, { owner }): Promise<void> {
  await expect
    .poll(async () => (await rowOf(database, id)).owner, { interval: POLL_MS, message: id })
    .not.toEqual(owner)
}
