import { govern } from 'fenbu/governance'
import { requestIdReused } from '../domain/errors.ts'
import { PAY_WITHIN_MS } from '../domain/request.ts'
import {
  type AcceptedOrder,
  ORDER_TIMEOUT_MS,
  type OrderService,
  type Progress,
  type StockService,
} from '../domain/services.ts'
import { AcceptedOrders } from '../gateway/accepted-orders.ts'
import { HttpEndpoint } from '../gateway/http-endpoint.ts'
import { type Backend, route } from '../gateway/routes.ts'
import { routeShopper } from '../gateway/shopper-routes.ts'
import { shopperState } from '../gateway/shopper-state.ts'
import { StockFallback } from '../gateway/stock-fallback.ts'
import { GatewayPage } from '../page/gateway-page.ts'
import type { RoleContext, RunningRole } from './role-context.ts'

/** Timeout for the broker to confirm an asynchronous order, in ms. */
const CONFIRM_TIMEOUT_MS = 3_000

/**
 * Admission control for synchronous orders. A burst can wait longer here than at the providers, where the wait
 * counts towards the timeout. An order that is refused here has not run.
 */
const ADMISSION = { maxConcurrent: 64, maxQueued: 192, maxWaitMs: 5_000 }

/** Starts the HTTP gateway, which turns customers' requests into RPC calls and messages. */
export async function openGateway({
  options,
  folder,
  app,
  topics,
  traces,
  guards,
}: RoleContext): Promise<RunningRole> {
  const page = new GatewayPage(app, ['order', 'stock'], guards)
  traces.follow('order', 'stock')
  traces.listen((trace) => page.board.add(trace))
  const orders = app.service<OrderService>('order', {
    timeoutMs: ORDER_TIMEOUT_MS,
    idempotent: ['buy', 'pay', 'find'],
    limit: { type: 'token-bucket', perSecond: 20_000 },
  })
  // Outside of the call, so that the wait does not use up its timeout.
  const admission = govern({ name: 'order.buy', bulkhead: ADMISSION })
  const stockFallback = new StockFallback()
  const stock = app.service<StockService>('stock', {
    idempotent: ['look', 'price'],
    breaker: { minCalls: 5, openMs: 2_000 },
    methods: {
      look: { fallback: { type: 'call', call: (error, [item]) => stockFallback.level(item, error) } },
      price: { fallback: { type: 'call', call: (_error, [item]) => stockFallback.price(item) } },
    },
  })
  const acceptedOrders = await AcceptedOrders.open(folder.gatewayAccepted)
  void page.follow(topics)
  const providers = ['order', 'stock'].map((service) => app.registry.watch(service))

  /** An order is accepted once the broker has confirmed it. */
  const send = async (order: AcceptedOrder): Promise<Progress> => {
    await topics.accepted.send(order, { timeoutMs: CONFIRM_TIMEOUT_MS })
    return await acceptedOrders.add(order)
  }

  const buy: Backend['buy'] = async (requestId, item, quantity, payWithinMs) => {
    const later = payWithinMs !== undefined && { metadata: { [PAY_WITHIN_MS]: String(payWithinMs) } }
    const order = await page.board.show(
      { requestId, item, quantity },
      admission.run(() => orders.with({ idempotencyKey: requestId, ...later }).buy(item, quantity)),
    )
    const attempts = traces.of(requestId).findLast(({ method }) => method === 'buy')?.attempts ?? []
    return { order, instance: attempts.at(-1)?.instance ?? '', attempts: attempts.length }
  }
  const shoppers = { ...shopperState({ app, options, folder }), buy }

  const backend: Backend = {
    find: async (requestId) =>
      page.board.found(requestId, await orders.find(requestId)) ?? acceptedOrders.find(requestId) ?? null,
    stock: {
      look: async (item) => stockFallback.record(await stock.look(item)),
      price: (item) => stock.price(item),
    },
    pay: async (requestId) => page.board.found(requestId, await orders.pay(requestId)),
    buy,
    async accept(order) {
      const known = acceptedOrders.find(order.id)
      if (known && (known.item !== order.item || known.quantity !== order.quantity))
        throw requestIdReused(known, order)
      return known ?? (await page.board.accept(order, send(order)))
    },
    metrics: () => app.metrics(),
    health: () => ({
      ...app.status,
      providers: providers.flatMap(({ current }) => current?.instances ?? []),
    }),
  }

  const endpoint = new HttpEndpoint((request, url) =>
    url.pathname === '/orders'
      ? route(backend, request, url)
      : (page.route(request, url) ?? routeShopper(shoppers, request, url) ?? route(backend, request, url)),
  )
  const port = await endpoint.listen(options.number('port', 8080, 65_535))
  return {
    url: `http://127.0.0.1:${port}`,
    async drain() {
      page.close()
      await endpoint.drain()
    },
    async close() {
      await shoppers.close()
      await acceptedOrders.close()
    },
  }
}
