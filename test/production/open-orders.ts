import { expect } from 'vitest'
import type { Customer } from './customer.ts'
import type { Day } from './day.ts'
import { WAIT_MS } from './wait-for.ts'

/** An order that is paid only at the end of the day, so that its run waits through all later events. */
export interface OpenOrder {
  readonly customer: Customer
  readonly id: string
  readonly version: number
}

/** Places such an order, and expects that it starts this version of the workflow, and that the earlier ones are still waiting. */
export async function placeOpenOrder(day: Day, version: number): Promise<void> {
  const customer = day.clients.customer(`open-${day.openOrders.length}`)
  await customer.logIn()
  const { body } = await customer.order({ item: 'lamp', quantity: 1 }, [201])
  day.openOrders.push({ customer, id: body.id, version })

  const versions = day.openOrders.map((order) => order.version)
  await expect.poll(() => waitingVersions(day), { timeout: WAIT_MS }).toEqual(versions)
}

/** The versions of the open orders' runs that are waiting for their payment, in the order of their starts. */
export async function waitingVersions({ engines, openOrders }: Day): Promise<number[]> {
  const rows = await engines.sql(
    'orders',
    `select version from fenbu_workflow
     where name = 'payment' and id = any($1) and state = 'live' and owner is null
       and record::jsonb -> 'journal' -> -1 @> '{"name": "paid", "state": "waiting"}'
     order by array_position($1, id)`,
    [openOrders.map(({ id }) => id)],
  )
  return rows.map(({ version }) => version)
}
