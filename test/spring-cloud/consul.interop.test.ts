import { randomUUID } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import { openConsul } from '../../src/platform/engines/consul/index.ts'
import { openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { sharedConsul } from '../interop/shared-engines.ts'

async function setUp() {
  const url = `consul://${new URL((await sharedConsul()).url).host}`
  const consul = openConsul(url)
  onTestFinished(() => consul.close())
  const service = `orders-${randomUUID()}`
  return {
    service,
    async open(path) {
      const registry = await openSpringRegistry(url + path, {
        sessionTimeoutMs: 600_000,
        registerTimeoutMs: 60_000,
      })
      onTestFinished(() => registry.close())
      return registry
    },
    plant: (ID, Port, Meta) => consul.put('agent/service/register', { ID, Name: service, Port, Meta }),
    /** The ports that Spring Cloud finds. */
    ports: async () =>
      (await consul.get(`health/service/${service}`)).body.map(({ Service }) => Service.Port),
  }
}

it('separates namespaces under the plain name, and shows untagged instances in each', async () => {
  const { service, open, plant, ports } = await setUp()
  const [staging, production, none] = [await open('/staging'), await open('/production'), await open('')]
  await staging.register({ service, host: '127.0.0.1', port: 1 })
  expect(await ports()).toEqual([1])
  expect(await staging.services()).toContain(service)
  expect(await production.services()).not.toContain(service)
  await plant(`${service}-java`, 2, { weight: '2' })
  const weights = async (registry) =>
    Object.fromEntries(
      (await registry.watch(service).ready()).instances.map(({ port, weight }) => [port, weight]),
    )
  expect(await weights(staging)).toEqual({ 1: 100, 2: 200 })
  for (const other of [production, none]) expect(await weights(other)).toEqual({ 2: 200 })
  expect(await production.services()).toContain(service)
})

it('hides an instance from Spring Cloud while it has the weight 0 or is draining', async () => {
  const { service, open, ports } = await setUp()
  const registration = await (await open('')).register({ service, host: '127.0.0.1', port: 1, weight: 0 })
  expect(await ports()).toEqual([])
  await registration.update({ weight: 100 })
  expect(await ports()).toEqual([1])
  await registration.update({ state: 'draining' })
  await expect.poll(ports).toEqual([])
})

it('lists an instance whose metadata has a line break', async () => {
  const { service, open, plant } = await setUp()
  const metadata = { description: 'Keeps the stock\n' }
  await plant(`${service}-java`, 2, metadata)
  expect((await (await open('')).watch(service).ready()).instances).toMatchObject([{ metadata }])
})
