import { expect, test } from 'vitest'
import { progressOf } from '../../examples/shop/src/domain/progress.ts'
import type { OrderStatus } from '../../examples/shop/src/domain/services.ts'
import { checkRun } from '../../examples/shop/src/run/audit-checks.ts'
import type { Snapshot } from '../../examples/shop/src/stores/snapshot.ts'

/** The accepted order. */
const order = { id: 'a', item: 'HHKB键盘', quantity: 1, acceptedAtMs: 1 }

/** A snapshot with one accepted order, which has that status and those notes. */
function stores(status: OrderStatus | undefined, ...notes: readonly string[]): Snapshot {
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

/** The same snapshot, with a different order under the request id. */
function withOther(snapshot: Snapshot): Snapshot {
  return { ...snapshot, orders: snapshot.orders.map((one) => ({ ...one, quantity: 2 })) }
}

test.each([
  ['confirmed, shipped and notified', stores('confirmed', 'shipped', 'notified'), []],
  ['rejected and notified', stores('sold-out', 'notified'), []],
  ['lost', stores(undefined), ['missing: a was accepted and is not settled']],
  ['pending', stores('pending'), ['missing: a was accepted and is not settled', 'stuck: a is pending']],
  [
    'beside a transaction in doubt',
    { ...stores('sold-out', 'notified'), inDoubt: ['t'] },
    ['stuck: t is in doubt; reopen the run to recover it'],
  ],
  ['never shipped', stores('confirmed', 'notified'), ['missing: a is confirmed and was not delivered']],
  [
    'never notified',
    stores('confirmed', 'shipped'),
    ['missing: a was accepted and its customer was not notified'],
  ],
  [
    'rejected for a reused request id, without a notification',
    withOther(stores('sold-out', 'notified')),
    ['missing: a was accepted and its customer was not notified'],
  ],
  [
    'shipped though sold out',
    stores('sold-out', 'shipped', 'notified'),
    ['duplicate: a was delivered and is not confirmed'],
  ],
])('the audit of an accepted order that is %s', (_what, snapshot, problems) => {
  expect(checkRun([progressOf(order)], snapshot).problems).toEqual(problems)
})

test.each([
  ['unpaid', true, 0, []],
  ['unpaid', false, 0, ['missing: a is unpaid and has no stock deduction']],
  ['unpaid', true, 3_600_000, ['stuck: a is unpaid after its deadline; reopen the run to cancel it']],
  ['cancelling', true, 0, ['stuck: a is cancelling']],
  ['cancelled', false, 0, []],
  ['cancelled', true, 0, ['missing: a is cancelled and its stock has not returned']],
] as const)(
  'an order that is paid later: %s, deducted: %s, %i ms after its deadline',
  (status, isTaken, lateMs, problems) => {
    const { taken, stock } = stores(isTaken ? 'confirmed' : 'sold-out')
    const snapshot = { ...stores(status, `pay-by ${Date.now() - lateMs}`), taken, stock }
    expect(checkRun([], snapshot).problems).toEqual(problems)
  },
)
