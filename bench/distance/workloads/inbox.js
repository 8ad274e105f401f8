import { randomUUID } from 'node:crypto'
import { openInbox } from 'fenbu/transaction'
import pg from 'pg'
import { closedLoopRate } from '../../harness/closed-loop.js'

export const unit = 'messages handled once per second'
export const other = 'by hand'
export const note =
  'Both sides record the message and insert one row in a transaction, on a `pg` pool of ten connections.\n' +
  'fenbu takes three round trips instead of four, but keeps two connections in reserve.\n' +
  'The code by hand records only the id. fenbu also detects a reused id and a partial commit, and rolls back when the signal aborts.'

export const workloads = [{ name: 'inbox', title: 'new messages', open }]

async function open(environment) {
  const connectionString = await environment.distant(await environment.database())
  const ours = new pg.Pool({ connectionString })
  const theirs = new pg.Pool({ connectionString })
  environment.defer(() => Promise.all([ours.end(), theirs.end()]))
  await theirs.query('create table deliveries (id text primary key); create table seen (id text primary key)')

  const inbox = await openInbox(ours)
  environment.defer(() => inbox.close())
  return {
    fenbu: side(inbox.idempotent('delivery', deliver)),
    other: side((message, { messageId }) => handleByHand(theirs, message, messageId)),
  }
}

/** Passes a signal, as a consumer does. */
function side(handle) {
  return (inFlight, forMs) => {
    const signals = Array.from({ length: inFlight }, () => new AbortController().signal)
    const cycle = (worker) =>
      handle({ orderId: randomUUID() }, { messageId: randomUUID(), signal: signals[worker] })
    return closedLoopRate(cycle, inFlight, forMs)
  }
}

function deliver({ orderId }, tx) {
  return tx.query('insert into deliveries values ($1)', [orderId])
}

async function handleByHand(pool, message, messageId) {
  const client = await pool.connect()
  try {
    await client.query('begin')
    const { rowCount } = await client.query('insert into seen values ($1) on conflict do nothing', [
      messageId,
    ])
    if (rowCount > 0) await deliver(message, client)
    await client.query('commit')
  } finally {
    client.release()
  }
}
