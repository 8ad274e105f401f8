import { randomUUID } from 'node:crypto'
import { CATALOGUE } from '../domain/catalogue.ts'
import type { Order } from '../domain/services.ts'
import { post } from '../load/load.ts'
import { AcceptedList } from '../run/accepted-list.ts'
import { RunFolder } from '../run/run-folder.ts'
import type { OpenShop } from '../supervisor/shop.ts'
import { describeTraces } from '../telemetry/call-trace.ts'
import type { ShopOptions } from './options.ts'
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
  const callers = [...new Set([shop.gateway, ...shop.orderProviders])]
  const traces = (await Promise.all(callers.map((process) => process.traces(requestId)))).flat()
  traces.sort((a, b) => Number(b.method === 'buy') - Number(a.method === 'buy'))
  for (const line of describeTraces(traces)) terminal.line(`  ${line}`)
}
