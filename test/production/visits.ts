// The things that a customer does after logging in. None of them may give a customer more than one order.
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { below, pick, type RandomSource } from '../../sim/simulator/index.ts'
import type { Customer } from './customer.ts'
import { TICKET_PAYMENT_MS } from './releases.ts'
import { waitFor } from './wait-for.ts'

const ITEMS = ['keyboard', 'mouse', 'cable', 'screen', 'lamp']
const PLENTY = 1_000_000

/** The stock in the morning. A piano has no box, so the next release compensates its first step and refuses the order. */
export const STOCK: Readonly<Record<string, number>> = {
  ...Object.fromEntries(
    [...ITEMS, 'ticket']
      .flatMap((item) => [item, `${item}-box`, `${item}-label`])
      .map((name) => [name, PLENTY]),
  ),
  piano: PLENTY,
  'sold-out': 0,
}

type Visit = (customer: Customer, random: RandomSource) => Promise<unknown>

const anyLine = (random: RandomSource) => ({ item: pick(random, ITEMS), quantity: 1 + below(random, 5) })
/** An unpaid order of tickets is released within the test. Every other order must be paid. */
const tickets = (random: RandomSource) => ({ ...anyLine(random), item: 'ticket' })

async function buys(customer: Customer, random: RandomSource) {
  const { body } = await customer.order(anyLine(random), [201])
  await customer.pay(body.id, [202])
  await customer.statusOf(body.id)
}

/** The payment races with the timeout. Either may win, and the answer must say which. */
async function paysNearTheTimeout(customer: Customer, random: RandomSource) {
  const { body } = await customer.order(tickets(random), [201])
  await sleep(TICKET_PAYMENT_MS + below(random, 500))
  await customer.pay(body.id, [202, 410])
}

export function neverPays(customer: Customer, random: RandomSource) {
  return customer.order(tickets(random), [201])
}

export async function paysLate(customer: Customer, random: RandomSource) {
  const { body } = await customer.order(tickets(random), [201])
  await waitFor('the release of an unpaid order', async () => {
    await sleep(TICKET_PAYMENT_MS / 4)
    return (await customer.statusOf(body.id)) !== 'unpaid'
  })
  await customer.pay(body.id, [410])
}

async function buysIfPossible(customer: Customer, line: unknown, refusal: number) {
  const { status, body } = await customer.order(line, [201, refusal])
  if (status === 201) await customer.pay(body.id, [202])
}

async function repeatsTheRequest(customer: Customer, random: RandomSource) {
  const line = anyLine(random)
  const key = randomUUID()
  await Promise.all([customer.order(line, [201], key), customer.order(line, [201], key)])
  const { body } = await customer.order(line, [201], key)
  await customer.order({ ...line, quantity: line.quantity + 1 }, [422], key)

  await Promise.all([customer.pay(body.id, [202], key), customer.pay(body.id, [202], key)])
  await customer.pay(body.id, [409])
}

/** This customer never pays. */
async function leavesEarly(customer: Customer, random: RandomSource) {
  const line = tickets(random)
  const key = randomUUID()
  await customer.abandonOrder(line, key, below(random, 100))
  if (below(random, 2) === 0) await customer.order(line, [201], key)
}

/** Together the two orders exceed the limit for one customer, so the lock must let only one pass. */
function ordersTwiceAtOnce(customer: Customer, random: RandomSource) {
  const line = { ...anyLine(random), quantity: 6 }
  return Promise.all([buysIfPossible(customer, line, 409), buysIfPossible(customer, line, 409)])
}

const REFUSED: readonly Visit[] = [
  (customer) => customer.order({ item: 'unicorn', quantity: 1 }, [404]),
  (customer) => customer.order({ item: 'sold-out', quantity: 1 }, [409]),
  (customer) => buysIfPossible(customer, { item: 'piano', quantity: 1 }, 404),
]

const NONSENSE: readonly Visit[] = [
  (customer) => customer.order('{"item":', [400]),
  (customer) => customer.order({ item: 'key\0board', quantity: 1 }, [400]),
  (customer) => customer.order({ item: 'mouse', quantity: -1 }, [400]),
  (customer) => customer.order({ item: 'mouse', quantity: 1e20 }, [409]),
  (customer) => customer.order({ item: 'mouse', quantity: 1 }, [400], 'k'.repeat(5_000)),
  (customer) => customer.send({ method: 'GET', path: '/orders/undefined' }, [400]),
  (customer) => customer.pay(randomUUID(), [404]),
  (customer) =>
    customer.send(
      { method: 'GET', path: `/orders/${randomUUID()}`, headers: { cookie: 'connect.sid=s%3A%00.' } },
      [401],
    ),
]

const oneOf =
  (visits: readonly Visit[]): Visit =>
  (customer, random) =>
    pick(random, visits)(customer, random)

/** Half of the customers simply buy. */
export const visit: Visit = oneOf([
  buys,
  oneOf([
    repeatsTheRequest,
    paysNearTheTimeout,
    paysLate,
    leavesEarly,
    ordersTwiceAtOnce,
    oneOf(REFUSED),
    oneOf(NONSENSE),
  ]),
])
