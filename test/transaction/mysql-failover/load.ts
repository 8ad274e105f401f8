// Places orders in real processes while they are killed and the database fails over, and then audits the tables.
import { setTimeout as sleep } from 'node:timers/promises'
import mysql from 'mysql2/promise'
import { expect, onTestFinished } from 'vitest'
import { below, seededRandom } from '../../../sim/simulator/random.ts'
import { firstSeed } from '../../effort.ts'
import { type ReplicatedEngine, startReplicatedMySql } from '../../interop/mysql-failover.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { WAIT_MS, waitFor } from '../../production/wait-for.ts'
import { closing } from '../../sql/clients/databases.ts'
import { prepareApplication } from './application.ts'
import type { KillPoint } from './application-main.ts'
import { audit, CUSTOMERS, createTables, expectAuditToFindDamage } from './audit.ts'

/** A kill ends the worker at the points that it passes, and otherwise one of the shops. */
export type Fault = 'switchover' | 'crash of the primary' | KillPoint

const WORKER_POINTS = ['after a publish of the relay', 'in a step', 'in a workflow transaction']
const CLIENTS = 8
/** Every so many orders, one is rolled back, and one is an express order. */
const ONE_IN = 10
/** Keeps the clients from taking all CPU time during an outage. */
const PAUSE_AFTER_ERROR_MS = 50

/**
 * Injects the faults, which must include one switchover and one crash of the primary. The clients place orders during each fault,
 * and until `ordersAroundFault` are acknowledged both before and after it. Returns counts for the test's output.
 */
export async function expectFailoverUnderLoad(
  engine: ReplicatedEngine,
  faults: readonly Fault[],
  ordersAroundFault: number,
) {
  const [database, broker] = await Promise.all([
    closing(startReplicatedMySql(engine, { replicas: 2 })),
    sharedRabbitMq(),
  ])
  let auditor = await openAuditor(database.url)
  const query = async (text, values?) => (await auditor.query(text, values))[0]
  const count = async (rows: string) => (await query(`select count(*) as n from ${rows}`))[0].n
  const progress = () =>
    Promise.all(
      [`effects where consumer = 'mail'`, `effects where consumer = 'statement'`, 'shipments'].map(count),
    )
  await createTables(query)

  const { start, reports } = await prepareApplication(database.url, broker.url)
  const processes = await Promise.all(['shop', 'shop', 'worker', 'express worker'].map(start))
  const clients = clientsOf(processes)
  let shopKills = 0

  async function kill(point: KillPoint): Promise<void> {
    const isWorker = WORKER_POINTS.includes(point)
    const index = isWorker ? 2 : shopKills++ % 2
    await processes[index].killAt(point)
    processes[index] = undefined
    processes[index] = await start(isWorker ? 'worker' : 'shop')
  }

  async function failOver(fault: Fault): Promise<void> {
    expect(await database.isSemiSynchronous(), `semi-synchronous replication before the ${fault}`).toBe(true)
    await (fault === 'switchover' ? database.switchOver() : database.crashAndPromote())
    auditor = await openAuditor(database.url)
    // The express worker has had no work so far, so no failed write can tell it that its server is demoted.
    if (fault === 'switchover') clients.allowExpressOrders()
  }

  for (const fault of faults) {
    const isFailover = fault === 'switchover' || fault === 'crash of the primary'
    const errorsBefore = clients.errors.length
    let progressAtFault: number[] = []
    await clients.placeOrdersDuring(async () => {
      await clients.untilAcknowledged(ordersAroundFault)
      await (isFailover ? failOver(fault) : kill(fault))
      progressAtFault = await progress()
      await clients.untilAcknowledged(ordersAroundFault)
    })

    expect(reports.defects).toEqual([])
    const errors = clients.errors.slice(errorsBefore).join('\n')
    if (fault === 'switchover') expect(errors).toMatch(/--read-only/)
    if (fault === 'crash of the primary') expect(errors).toMatch(/Connection lost|ECONNRESET/)

    // Without this wait, the later faults could meet consumers and workers that have not yet recovered.
    await waitFor(`consumers and workers to proceed after the fault "${fault}"`, async () =>
      (await progress()).every((done, index) => done >= progressAtFault[index] + ordersAroundFault / 2),
    )
  }

  const remainingWork = async () => ({
    events: await count('fenbu_event'),
    runs: await count(`fenbu_workflow where state <> 'done'`),
    effects: Math.max(0, 2 * (await count('orders')) - (await count('effects'))),
    problems: (await Promise.all(processes.map((each) => each.problems()))).flat(),
    defects: reports.defects,
  })
  await expect
    .poll(remainingWork, { interval: 200, timeout: WAIT_MS })
    .toEqual({ events: 0, runs: 0, effects: 0, problems: [], defects: [] })
  await waitFor('an inbox to skip a duplicate', () => reports.duplicates > 0)

  expect(await audit(query, clients.outcomes, reports.steps)).toEqual({})
  await expectAuditToFindDamage(query, clients.outcomes, reports.steps)

  // Each failover has left events and runs for a later primary.
  const handedOver = (table: string, server: number) =>
    count(`orders o join ${table} t on t.order_id = o.id where o.server = ${server} and t.server > o.server`)
  const atFailovers = {
    effects: [await handedOver('effects', 1), await handedOver('effects', 2)],
    runs: [await handedOver('shipments', 1), await handedOver('shipments', 2)],
  }
  expect([...atFailovers.effects, ...atFailovers.runs]).not.toContain(0)
  expect(await count(`fenbu_workflow where name = 'express shipping'`)).toBeGreaterThan(0)

  const orders = await count('orders')
  const outcomes = {}
  for (const outcome of clients.outcomes.values()) outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
  return {
    orders,
    outcomes,
    duplicates: reports.duplicates,
    repeatedSteps: reports.steps.length - orders,
    atFailovers,
  }
}

/** The clients of the shops, which are the first two of `processes`. They do not repeat a failed order. */
function clientsOf(processes) {
  const random = seededRandom(`${firstSeed}/customers`)
  const outcomes = new Map<string, string>()
  const errors: string[] = []
  let serial = 0
  let acknowledged = 0
  let hasExpressOrders = false

  async function placeOrder(client: number): Promise<void> {
    const number = ++serial
    const order = {
      id: `order ${number}`,
      customer: below(random, CUSTOMERS),
      isRolledBack: number % ONE_IN === 0,
      isExpress: hasExpressOrders && number % ONE_IN === 1,
    }
    const shop = processes[client % 2] ?? processes[(client + 1) % 2]
    const { outcome, error } = await shop.place(order)
    outcomes.set(order.id, outcome)
    if (outcome === 'acknowledged') acknowledged++
    if (error === undefined) return

    errors.push(error)
    await sleep(PAUSE_AFTER_ERROR_MS)
  }

  return {
    outcomes,
    errors,
    allowExpressOrders(): void {
      hasExpressOrders = true
    },
    async placeOrdersDuring(work: () => Promise<void>): Promise<void> {
      let isRunning = true
      const loops = Array.from({ length: CLIENTS }, async (_, client) => {
        while (isRunning) await placeOrder(client)
      })
      await work().finally(() => {
        isRunning = false
      })
      await Promise.all(loops)
    },
    untilAcknowledged(further: number): Promise<void> {
      const total = acknowledged + further
      return waitFor(`${further} further orders`, () => acknowledged >= total)
    },
  }
}

/** Connects to the current primary. */
async function openAuditor(url: string) {
  const connection = await mysql.createConnection(url)
  // The connection breaks when its server is killed.
  connection.on('error', () => {})
  onTestFinished(() => connection.destroy())
  return connection
}
