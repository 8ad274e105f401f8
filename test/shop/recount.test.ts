import { expect, test } from 'vitest'
import type { Ledger } from '../../examples/shop/src/books/ledger.ts'
import { progressOf } from '../../examples/shop/src/progress.ts'
import { recount } from '../../examples/shop/src/recount.ts'
import type { OrderStatus } from '../../examples/shop/src/services.ts'

/** What was promised. */
const order = { id: 'a', item: 'HHKB键盘', quantity: 1, acceptedAtMs: 1 }

/** Books with one accepted order, in that state and with those notes. */
function books(status: OrderStatus | undefined, ...notes: readonly string[]): Ledger {
  const isTaken = status === 'confirmed'
  return {
    orders: status === undefined ? [] : [{ ...order, number: '7', placedAtMs: 2, status }],
    deliveries: notes.includes('shipped') ? ['a'] : [],
    inDoubt: [],
    notes: new Map([['a', notes]]),
    taken: isTaken ? [{ requestId: 'a', item: order.item, quantity: 1 }] : [],
    stock: [{ item: order.item, initial: 5, left: isTaken ? 4 : 5 }],
  }
}

/** The same books where the request id has ordered something else. */
function withOther(ledger: Ledger): Ledger {
  return { ...ledger, orders: ledger.orders.map((one) => ({ ...one, quantity: 2 })) }
}

test.each([
  ['confirmed, shipped and told', books('confirmed', 'shipped', 'notified'), []],
  ['rejected and told', books('sold-out', 'notified'), []],
  ['lost', books(undefined), ['missing: a was accepted and is not settled']],
  ['pending', books('pending'), ['missing: a was accepted and is not settled', 'stuck: a is pending']],
  [
    'beside a transaction in doubt',
    { ...books('sold-out', 'notified'), inDoubt: ['t'] },
    ['stuck: t is in doubt; reopen the run to recover it'],
  ],
  ['never shipped', books('confirmed', 'notified'), ['missing: a is confirmed and was not delivered']],
  [
    'never told of',
    books('confirmed', 'shipped'),
    ['missing: a was accepted and its customer was not notified'],
  ],
  [
    'another one than its request id bought before, which nobody said',
    withOther(books('sold-out', 'notified')),
    ['missing: a was accepted and its customer was not notified'],
  ],
  [
    'shipped though sold out',
    books('sold-out', 'shipped', 'notified'),
    ['duplicate: a was delivered and is not confirmed'],
  ],
])('the audit of an accepted order that is %s', (_what, ledger, problems) => {
  expect(recount([progressOf(order)], ledger).problems).toEqual(problems)
})
