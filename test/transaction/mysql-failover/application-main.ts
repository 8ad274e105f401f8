// A process of the application. It gets commands as messages, and reports each event as a line of JSON.
import { writeSync } from 'node:fs'
import mysql from 'mysql2/promise'
import { connect } from '../../../src/mq/index.ts'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { openWorkflows } from '../../../src/workflow/index.ts'

/**
 * A `shop` places orders, consumes, relays and executes runs. A `worker` only relays and executes. An `express worker` does that
 * only for express orders, which no other process serves, so it is idle while there are none.
 */
export type Role = 'shop' | 'worker' | 'express worker'

export type KillPoint =
  | 'before the commit of an order'
  | 'after the commit of an order'
  | 'after a publish of the relay'
  | 'before the commit of a handler'
  | 'after the commit of a handler'
  | 'in a step'
  | 'in a workflow transaction'

export interface Order {
  readonly id: string
  readonly customer: number
  readonly isExpress: boolean
  /** True if the shop rolls the order back after all its writes. */
  readonly isRolledBack: boolean
}

const POLL_MS = 100
/** The shortest lease that an outbox allows. The work of a killed process waits that long. */
const LEASE_MS = 5_000
const CONSUMER = {
  concurrency: 4,
  // Failed handlers are retried for longer than a failover takes.
  retryDelaysMs: [100, 100, ...Array(6).fill(500), ...Array(8).fill(10_000)],
  onDead: (error) => report({ type: 'dead letter', error: String(error) }),
}

const [role, databaseUrl, brokerUrl, prefix] = process.argv.slice(2)
const { killAt, pass } = killPoints()
process.on('disconnect', () => process.exit(1))

const pool = mysql.createPool(databaseUrl)
const mq = connect(brokerUrl)
const placed = mq.topic<string>(`${prefix}.placed`)
const expressPlaced = mq.topic<string>(`${prefix}.express`)
const charged = mq.topic<string>(`${prefix}.charged`, { ordered: true })

const publishToBroker = placed.publish.bind(placed)
placed.publish = async (...values) => {
  await publishToBroker(...values)
  pass('after a publish of the relay')
}

const topics = role === 'express worker' ? [expressPlaced] : [placed, charged]
const outbox = await openOutbox(pool, { service: 'shop', topics, pollMs: POLL_MS, leaseMs: LEASE_MS })
// As the guide recommends, the workflows have a pool of their own.
const workflows = await openWorkflows(mysql.createPool(databaseUrl), { pollMs: POLL_MS, leaseMs: LEASE_MS })
const shipping = workflows.define(role === 'express worker' ? 'express shipping' : 'shipping', ship, {
  retry: { delayMs: 100, exhausted: 'stuck' },
})
const placeOrder = role === 'shop' ? await openShop() : undefined

process.on('message', async (command) => {
  if (command.type === 'kill') killAt(command.point)
  else if (command.type === 'order')
    report({ request: command.request, ...(await placeOrder(command.order)) })
  else report({ request: command.request, problems: [...outbox.problems, ...workflows.problems] })
})
report({ type: 'ready' })

async function ship(flow): Promise<void> {
  const parcel = await flow.step('pack', () => {
    report({ type: 'step', orderId: flow.id })
    pass('in a step')
    return `parcel of ${flow.id}`
  })
  const store = async (tx) => {
    await tx.query('insert into shipments values (?, ?, @@server_id)', [flow.id, parcel])
    pass('in a workflow transaction')
  }
  // The lease covers the whole time limit, so the default would delay each takeover by a minute.
  await flow.transaction('ship', store, { timeoutMs: LEASE_MS })
}

/** Starts the consumers, and returns the function that places an order. */
async function openShop() {
  const inbox = await openInbox(pool)
  await placed.subscribe(`${prefix}.mail`, handlerOf(inbox, 'mail'), CONSUMER)
  await expressPlaced.subscribe(`${prefix}.express-mail`, handlerOf(inbox, 'mail'), CONSUMER)
  await charged.subscribe(`${prefix}.statement`, handlerOf(inbox, 'statement'), {
    ...CONSUMER,
    partitions: 2,
  })

  const expressOutbox = await openOutbox(pool, { service: 'shop', topics: [expressPlaced], relay: false })
  const expressShipping = workflows.handle('express shipping')

  async function write(tx, { id, customer, isExpress }: Order): Promise<void> {
    if (isExpress) await expressOutbox.publish(tx, expressPlaced, id)
    else await outbox.publish(tx, placed, id)
    await (isExpress ? expressShipping : shipping).start(id, null, { tx })
    await outbox.publish(tx, charged, id, { key: `customer ${customer}` })

    // The customer's row stays locked until the commit, so `position` gives the commit order of that customer's orders. The lock
    // follows `publish`, because it would otherwise put the events in order for the outbox.
    await tx.query('select id from customers where id = ? for update', [customer])
    await tx.query('insert into orders (id, customer, server) values (?, ?, @@server_id)', [id, customer])
  }

  return async (order: Order) => {
    let tx: mysql.PoolConnection | undefined
    let isCommitting = false
    try {
      tx = await pool.getConnection()
      await tx.beginTransaction()
      await write(tx, order)
      if (order.isRolledBack) {
        await tx.rollback()
      } else {
        pass('before the commit of an order')
        isCommitting = true
        await tx.commit()
        pass('after the commit of an order')
      }
      tx.release()
      return { outcome: order.isRolledBack ? 'rolled back' : 'acknowledged' }
    } catch (error) {
      // The connection may lead to a demoted primary.
      tx?.destroy()
      return { outcome: isCommitting ? 'unknown' : 'failed', error: `${error} ${error.cause ?? ''}`.trim() }
    }
  }
}

function handlerOf(inbox, consumer: string) {
  return async (orderId: string, context) => {
    let isDuplicate = true
    const handle = inbox.idempotent(consumer, async (_, tx) => {
      isDuplicate = false
      await tx.query('insert into effects (order_id, consumer, server) values (?, ?, @@server_id)', [
        orderId,
        consumer,
      ])
      pass('before the commit of a handler')
    })
    await handle(orderId, context)

    if (isDuplicate) report({ type: 'duplicate' })
    else pass('after the commit of a handler')
  }
}

/** After `killAt`, this process kills itself when it next passes that point. Its other work is at arbitrary points then. */
function killPoints() {
  let chosen: KillPoint | undefined
  return {
    killAt(point: KillPoint): void {
      chosen = point
    },
    pass(point: KillPoint): void {
      if (point === chosen) process.kill(process.pid, 'SIGKILL')
    },
  }
}

/** Writes synchronously, because the process may be killed right afterwards. */
function report(event: object): void {
  writeSync(1, `${JSON.stringify(event)}\n`)
}
