// The things that a customer does after logging in. None of them may give a customer more than one order.
import { randomUUID } from 'node:crypto'
import { below, pick, type RandomSource } from '../../sim/simulator/index.ts'
import type { Customer } from './customer.ts'

const ITEMS = ['keyboard', 'mouse', 'cable', 'screen', 'lamp']
const PLENTY = 1_000_000

/** The stock in the morning. A piano has no box, so the next release compensates its first step and refuses the order. */
export const STOCK: Readonly<Record<string, number>> = {
  ...Object.fromEntries(ITEMS.flatMap((item) => [item, `${item}-box`]).map((name) => [name, PLENTY])),
  piano: PLENTY,
  'sold-out': 0,
}

type Visit = (customer: Customer, random: RandomSource) => Promise<unknown>

const anyLine = (random: RandomSource) => ({ item: pick(random, ITEMS), quantity: 1 + below(random, 5) })

async function buys(customer: Customer, random: RandomSource) {
  const { body } = await customer.order(anyLine(random), [201])
  await customer.send({ method: 'GET', path: `/orders/${body.id}` }, [200])
}

async function repeatsTheRequest(customer: Customer, random: RandomSource) {
  const line = anyLine(random)
  const key = randomUUID()
  await Promise.all([customer.order(line, [201], key), customer.order(line, [201], key)])
  await customer.order(line, [201], key)
  await customer.order({ ...line, quantity: line.quantity + 1 }, [422], key)
}

async function leavesEarly(customer: Customer, random: RandomSource) {
  const line = anyLine(random)
  const key = randomUUID()
  await customer.abandonOrder(line, key, below(random, 100))
  if (below(random, 2) === 0) await customer.order(line, [201], key)
}

/** Together the two orders exceed the limit for one customer, so the lock must let only one pass. */
function ordersTwiceAtOnce(customer: Customer, random: RandomSource) {
  const line = { ...anyLine(random), quantity: 6 }
  return Promise.all([customer.order(line, [201, 409]), customer.order(line, [201, 409])])
}

const REFUSED: readonly Visit[] = [
  (customer) => customer.order({ item: 'unicorn', quantity: 1 }, [404]),
  (customer) => customer.order({ item: 'sold-out', quantity: 1 }, [409]),
  (customer) => customer.order({ item: 'piano', quantity: 1 }, [201, 404]),
]

const NONSENSE: readonly Visit[] = [
  (customer) => customer.order('{"item":', [400]),
  (customer) => customer.order({ item: 'key\0board', quantity: 1 }, [400]),
  (customer) => customer.order({ item: 'mouse', quantity: -1 }, [400]),
  (customer) => customer.order({ item: 'mouse', quantity: 1e20 }, [409]),
  (customer) => customer.order({ item: 'mouse', quantity: 1 }, [400], 'k'.repeat(5_000)),
  (customer) => customer.send({ method: 'GET', path: '/orders/undefined' }, [400]),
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
  oneOf([repeatsTheRequest, leavesEarly, ordersTwiceAtOnce, oneOf(REFUSED), oneOf(NONSENSE)]),
])
