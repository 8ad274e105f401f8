import { requestIdReused } from '../errors.ts'
import { route } from '../gateway-routes.ts'
import { HttpDoor } from '../http-door.ts'
import { LastSeen } from '../last-seen.ts'
import { GatewayPage } from '../page/gateway-page.ts'
import { Promises } from '../promises.ts'
import type { AcceptedOrder, OrderService, Progress, StockService } from '../services.ts'
import type { Work, Workplace } from './workplace.ts'

/** Timeout for the broker to confirm an asynchronous order, in ms. */
const SAFE_MS_MAX = 3_000

/** Starts the HTTP gateway, which turns customers' requests into RPC calls and messages. */
export async function openGateway({
  options,
  folder,
  app,
  topics,
  journeys,
  guards,
}: Workplace): Promise<Work> {
  const page = new GatewayPage(app, ['order', 'stock'], guards)
  journeys.follow('order', 'stock')
  journeys.listen((journey) => page.board.add(journey))
  const orders = app.service<OrderService>('order', {
    timeoutMs: 3_000,
    idempotent: ['buy', 'find'],
    limit: { type: 'token-bucket', perSecond: 5_000 },
  })
  const lastSeen = new LastSeen()
  const stock = app.service<StockService>('stock', {
    idempotent: ['look', 'price'],
    breaker: { minCalls: 5, openMs: 2_000 },
    methods: {
      look: { fallback: { type: 'call', call: (_error, [item]) => lastSeen.level(item) } },
      price: { fallback: { type: 'call', call: (_error, [item]) => lastSeen.price(item) } },
    },
  })
  const promises = await Promises.open(folder.promised)
  void page.follow(topics)
  const providers = ['order', 'stock'].map((service) => app.registry.watch(service))

  /** An order is accepted once the broker has confirmed it. */
  const send = async (order: AcceptedOrder): Promise<Progress> => {
    await topics.accepted.send(order, { timeoutMs: SAFE_MS_MAX })
    return await promises.add(order)
  }

  const door = new HttpDoor(
    async (request, url) =>
      page.route(request, url) ??
      (await route(
        {
          find: async (requestId) => (await orders.find(requestId)) ?? promises.find(requestId) ?? null,
          stock: {
            look: async (item) => lastSeen.saw(await stock.look(item)),
            price: (item) => stock.price(item),
          },
          async buy(requestId, item, quantity) {
            const order = await page.board.show(
              { requestId, item, quantity },
              Promise.resolve(orders.with({ idempotencyKey: requestId }).buy(item, quantity)),
            )
            const attempts = journeys.of(requestId).findLast(({ method }) => method === 'buy')?.attempts ?? []
            return { order, instance: attempts.at(-1)?.instance ?? '', attempts: attempts.length }
          },
          async accept(order) {
            const known = promises.find(order.id)
            if (known && (known.item !== order.item || known.quantity !== order.quantity))
              throw requestIdReused(known, order)
            return known ?? (await page.board.accept(order, send(order)))
          },
          metrics: () => app.metrics(),
          health: () => ({
            ...app.status,
            providers: providers.flatMap(({ current }) => current?.instances ?? []),
          }),
        },
        request,
        url,
      )),
  )
  const port = await door.listen(options.number('port', 8080, 65_535))
  return {
    url: `http://127.0.0.1:${port}`,
    async drain() {
      page.close()
      await door.drain()
    },
    close: () => promises.close(),
  }
}
