import { govern } from 'fenbu/governance'
import { connect } from 'fenbu/transaction'
import pg from 'pg'
import { Child } from '../../harness/child.js'
import { work } from '../work.js'

/** It ends with this process. */
const PROXY = new URL('../../distance/proxy.js', import.meta.url)

export async function dial({ url, options: { kind, roundTripMs, isWrapped, bulkhead } }) {
  const shop = new pg.Pool({ connectionString: url })
  const stockUrl = new URL(`${url}-stock`)
  await shop.query(`create database "${stockUrl.pathname.slice(1)}"`)
  if (roundTripMs) stockUrl.port = await new Child(PROXY, [stockUrl.port, String(roundTripMs)]).answer()
  const stock = new pg.Pool({ connectionString: stockUrl.href })
  for (const pool of [shop, stock]) await pool.query('create table orders (id int primary key)')

  const transactions = await connect({ log: url, databases: { shop, stock } })
  const body = BODIES[kind]({ transactions, shop, stock, isWrapped, sleeps: !roundTripMs })
  const call = (id) => transactions.run((tx) => body(tx, id))
  if (!bulkhead) return call

  const guard = govern({ name: kind, bulkhead })
  return (id) => guard.run(() => call(id))
}

const BODIES = {
  local({ shop }) {
    return async (tx, id) => {
      await insert(tx, shop, id)
      return work(id)
    }
  },

  xa({ shop, stock }) {
    return async (tx, id) => {
      await insert(tx, shop, id)
      await insert(tx, stock, id)
      return work(id)
    }
  },

  saga({ transactions, shop, stock, isWrapped, sleeps }) {
    const guarded = (body) => {
      const direct = transactions.guarded(stock, body)
      return isWrapped ? (...args) => direct(...args) : direct
    }
    const reserve = transactions.step('reserve', {
      action: guarded(async (tx, id) => {
        await insert(tx, stock, id)
        if (sleeps) await work(id)
      }),
      cancel: guarded(async (tx, id) => {
        await (await tx.use(stock)).query('delete from orders where id = $1', [id])
      }),
    })
    return async (tx, id) => {
      await tx.call(reserve, id)
      await insert(tx, shop, id)
      return id
    }
  },
}

async function insert(tx, pool, id) {
  await (await tx.use(pool)).query('insert into orders values ($1)', [id])
}
