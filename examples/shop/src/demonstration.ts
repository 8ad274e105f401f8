import { randomUUID } from 'node:crypto'
import { AcceptedList } from './accepted-list.ts'
import { CATALOGUE } from './catalogue.ts'
import { describeJourneys } from './journey.ts'
import { post } from './load.ts'
import type { ShopOptions } from './options.ts'
import { RunFolder } from './run-folder.ts'
import type { Order } from './services.ts'
import type { OpenShop } from './shop.ts'
import type { Terminal } from './terminal.ts'

/** The first order of a process is slow, and can exceed the gateway's timeout on a busy machine. */
const TRIES_MAX = 5

/** Places one order for each item and prints the call trace of the last. */
export async function demonstrate(options: ShopOptions, shop: OpenShop, terminal: Terminal): Promise<void> {
  terminal.heading('The first orders')
  const accepted = await AcceptedList.open(new RunFolder(options.run).accepted)
  let requestId = ''
  for (const item of [...CATALOGUE.keys()].reverse()) {
    requestId = randomUUID()
    const ask = () => post(`${shop.gatewayUrl}/orders`, { item, requestId })
    let reply = await ask()
    for (let tries = 1; tries < TRIES_MAX && (!reply || reply.status >= 500); tries++) reply = await ask()
    if (reply?.status === 201) await accepted.add(reply.body as Order)
    terminal.line(`  orders.buy(${JSON.stringify(item)}) → ${JSON.stringify(reply?.body ?? 'no answer')}`)
  }
  await accepted.close()

  terminal.heading('Call trace of the last order')
  const askers = [...new Set([shop.gateway, ...shop.orderProviders])]
  const journeys = (await Promise.all(askers.map((process) => process.journeys(requestId)))).flat()
  journeys.sort((a, b) => Number(b.method === 'buy') - Number(a.method === 'buy'))
  for (const line of describeJourneys(journeys)) terminal.line(`  ${line}`)
}
