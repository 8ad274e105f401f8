// A worker process that injects a fault into itself. It gets its tasks as messages, and reports each event as a line of JSON.
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { openDatabase } from './databases.ts'
import { LEASE_MS, type Order, openWorker, placeOrder } from './workload.ts'
import { type Point, watchWrites } from './write-watcher.ts'

export type Fault = 'killed' | 'frozen' | 'disconnected'

/** With an `order`, the process executes that as a workflow of the same name. With `overlap`, it runs the schedule until it ends. */
export interface Task {
  readonly fault: Fault
  readonly point: Point
  /** Number of times that the point is passed without the fault. */
  readonly skips?: number
  readonly order?: Order
  readonly overlap?: 'skip' | 'allow'
}

const [url, poolSize] = process.argv.slice(2)
process.on('message', perform)
process.on('disconnect', () => process.exit(1))

async function perform({ fault, point, skips = 0, order, overlap }: Task): Promise<void> {
  const database = await openDatabase(url, Number(poolSize))
  // The writes on a connection that fenbu opens itself could not be watched.
  const lease = database.dialect === 'sqlite' ? undefined : await openDatabase(url, 1)
  let passes = 0
  const onPoint = (hit) => {
    if (hit.write !== point.write || hit.phase !== point.phase || passes++ !== skips) return
    report(hit)
    if (fault === 'disconnected') throw new Error('the test has broken the connection')
    process.kill(process.pid, fault === 'killed' ? 'SIGKILL' : 'SIGSTOP')
  }
  watchWrites(database, onPoint, lease?.client)

  const beforeReserve = async (call) => {
    if (point.write === 'progress') call.progress(1)
    while (['renewal', 'progress'].includes(point.write) && passes <= skips) await sleep(LEASE_MS / 3)
  }
  const worker = await openWorker(database, { beforeReserve, leaseClient: lease?.client })
  if (order === undefined) return void worker.schedule(overlap)

  // The report follows the last statement, including those of an execution that has lost its run.
  const outcome = await placeOrder(worker.define(order.id), order)
  await worker.close()
  await Promise.all([database.close(), lease?.close()])
  report({ outcome })
}

/** Writes synchronously, because the process may stop right afterwards. */
function report(event: object): void {
  writeSync(1, `${JSON.stringify(event)}\n`)
}
