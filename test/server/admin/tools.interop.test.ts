import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { startManaged } from './api.ts'

it('rabbitmqadmin declares, publishes, gets, lists, exports, deletes and imports', async () => {
  const { server, api } = await startManaged()
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-rabbitmqadmin-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const admin = async (command, ...more) => {
    const target = ['-H', '127.0.0.1', '-P', `${server.managementPort}`, '-f', 'tsv']
    return (await promisify(execFile)('rabbitmqadmin', [...target, ...command.split(' '), ...more])).stdout
  }
  await admin('declare vhost name=shop')
  await admin('declare user name=app password=secret tags=management')
  await admin('declare permission vhost=shop user=app configure=.* write=.* read=.*')
  await admin('-V shop declare exchange name=events type=topic')
  await admin('-V shop -u app -p secret declare queue name=orders queue_type=quorum')
  await admin('-V shop declare binding source=events destination=orders routing_key=order.#')
  expect(await admin('-V shop publish exchange=events routing_key=order.new payload=HHKB')).toContain(
    'published',
  )
  expect(await admin('-V shop get queue=orders')).toContain('HHKB')
  expect(await admin('list queues')).toContain('orders\t1')
  expect(await admin('show overview')).toContain('4.2.0')
  await admin('export', join(folder, 'definitions.json'))
  await admin('-V shop purge queue name=orders')
  await admin(
    '-V shop delete binding source=events destination_type=queue destination=orders properties_key=order.%23',
  )
  await admin('delete vhost name=shop')
  await admin('import', join(folder, 'definitions.json'))
  expect((await api('GET bindings/shop/e/events/q/orders')).body).toMatchObject([{ routing_key: 'order.#' }])
})

it('rascal creates, checks and deletes its virtual host', async () => {
  const { server, api } = await startManaged()
  const { BrokerAsPromised, withDefaultConfig } = await thirdPartyPackage('rascal')
  const connection = { hostname: '127.0.0.1', port: server.port, management: { port: server.managementPort } }
  const shop = { assert: true, check: true, connection, exchanges: ['events'], queues: ['orders'] }
  const broker = await BrokerAsPromised.create(withDefaultConfig({ vhosts: { shop } }))
  expect((await api('GET queues')).body).toMatchObject([{ vhost: 'shop', name: 'orders' }])
  await broker.nuke()
  expect((await api('GET vhosts/shop')).status).toBe(404)
})
