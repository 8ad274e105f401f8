import { expect, onTestFinished, test } from 'vitest'
import { openShop } from './open-shop.ts'
import { kill, shopper } from './shopper.ts'

test('the shopper stays logged in, with the cart, while the gateway and the servers of a cluster are killed', async () => {
  const shop = await openShop('--cluster', '3')
  onTestFinished(() => shop.close())
  const ada = shopper(shop.url)
  const eventually = (...request: Parameters<typeof ada.send>) =>
    expect.poll(
      async () => {
        const reply = await ada.send(...request)
        // A request may fail during a failover, but none may find the shopper logged out.
        if (reply.user === null) logouts++
        return reply
      },
      { interval: 100 },
    )
  let logouts = 0
  await eventually('POST', '/session', { name: 'Ada' }).toMatchObject({ user: 'Ada' })
  await ada.send('POST', '/visitors')

  // One of the three servers is the leader.
  for (const [at, name] of ['server-1', 'server-2', 'server-3', 'gateway'].entries()) {
    const restart = await kill(shop.url, name)
    if (name === 'gateway') await restart()
    const cart = [{ item: 'HHKB键盘', quantity: at + 1 }]
    await eventually('PUT', '/cart/HHKB键盘', { quantity: at + 1 }).toEqual({
      status: 200,
      user: 'Ada',
      cart,
    })
    await eventually('GET', '/visitors').toMatchObject({ visitors: 1 })
    if (name !== 'gateway') await restart()
  }

  // Without a majority, sessions (CP) fail and visits (AP) are still counted.
  const restarts = [await kill(shop.url, 'server-1'), await kill(shop.url, 'server-2')]
  await eventually('GET', '/visitors').toMatchObject({ visitors: 1 })
  expect(await ada.send('POST', '/visitors')).toMatchObject({ visitors: 2 })
  expect(await ada.send('GET', '/session')).toMatchObject({
    status: 503,
    error: { code: 'SESSION_STORE_UNAVAILABLE' },
  })
  for (const restart of restarts) await restart()
  await eventually('GET', '/session').toMatchObject({ user: 'Ada', cart: [{ quantity: 4 }] })
  expect(logouts).toBe(0)
})
