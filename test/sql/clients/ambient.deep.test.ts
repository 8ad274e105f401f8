// Runs the handlers of the guide's section "Ambient transactions" with the libraries that they are written for.
import { createRequire } from 'node:module'
import { expect, it, onTestFinished } from 'vitest'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { codeBlocks } from '../../docs/markdown.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { closing, expectFailure, openDatabase, recordingTopic } from './databases.ts'

const load = createRequire(new URL('../../interop/package.json', import.meta.url))

/** The function `deliver` of the code block that contains `text`. */
function deliverOf(text: string, scope: object) {
  const block = codeBlocks('docs/guide/sql-orm.md').find(({ code }) => code.includes(text))!
  const { code } = load('esbuild').transformSync(block.code, { loader: 'ts', format: 'cjs' })
  return new Function('require', ...Object.keys(scope), `${code}; return deliver`)(
    load,
    ...Object.values(scope),
  )
}

async function openDeliveries(dialect: string) {
  await thirdPartyPackage('typeorm-transactional')
  const database = await openDatabase(dialect)
  await database.query('create table delivery (id varchar(20))')
  return database
}

async function openSource(dialect: string, url: string) {
  const { DataSource, EntitySchema } = load('typeorm')
  const Delivery = new EntitySchema({ name: 'delivery', columns: { id: { type: 'varchar', primary: true } } })
  const driver = dialect === 'mysql' && { driver: load('mysql2') }
  const source = await new DataSource({ type: dialect, url, entities: [Delivery], ...driver }).initialize()
  onTestFinished(() => source.destroy())
  return { source, Delivery }
}

/** Delivers a message three times. The first attempt fails after its last write. Returns the inbox. */
async function expectOneEffect({ query }, client, text: string, scope: object) {
  const shipped = recordingTopic()
  const [inbox, outbox] = [
    await closing(openInbox(client)),
    await closing(openOutbox(client, { service: 'shop', topics: [shipped] })),
  ]
  let attempts = 0
  const publish = async (...given) => {
    await outbox.publish(...given)
    if (++attempts === 1) throw new Error('declined')
  }
  const deliver = deliverOf(text, { ...scope, inbox, shipped, outbox: { publish } })
  const receive = () => deliver({ orderId: 'a' }, { messageId: 'm' })
  await expect(receive()).rejects.toThrow('declined')
  await Promise.all([receive(), receive()])
  await outbox.flush()
  expect([await query('select id from delivery'), shipped.events()]).toEqual([
    [{ id: 'a' }],
    [{ orderId: 'a' }],
  ])
  expect(attempts).toBe(2)
  return inbox
}

it.each(['postgres', 'mysql'])('typeorm-transactional on %s', async (dialect) => {
  const database = await openDeliveries(dialect)
  const library = load('typeorm-transactional')
  library.initializeTransactionalContext({ storageDriver: library.StorageDriver.AUTO })
  const { source, Delivery } = await openSource(dialect, database.url)
  library.addTransactionalDataSource(source)
  onTestFinished(() => void library.deleteDataSourceByName('default'))
  const deliveries = source.getRepository(Delivery)
  const inbox = await expectOneEffect(database, source, 'runInTransaction', { source, deliveries })
  const handle = inbox.idempotent('wrong', () => deliveries.insert({ id: 'b' }))
  await expectFailure(handle(1, { messageId: 'm' }), /TX_BYPASSED.*inbox\.once/)
})

it.each(['postgres', 'mysql'])('@nestjs-cls/transactional on %s', async (dialect) => {
  const database = await openDeliveries(dialect)
  const { source, Delivery } = await openSource(dialect, database.url)
  const { ClsPluginTransactional, TransactionHost } = load('@nestjs-cls/transactional')
  const { TransactionalAdapterTypeOrm } = load('@nestjs-cls/transactional-adapter-typeorm')
  const sources = {
    module: class Sources {},
    providers: [{ provide: 'source', useValue: source }],
    exports: ['source'],
  }
  const adapter = new TransactionalAdapterTypeOrm({ dataSourceToken: 'source' })
  const plugins = [new ClsPluginTransactional({ imports: [sources], adapter })]
  const root = { module: class Shop {}, imports: [load('nestjs-cls').ClsModule.forRoot({ plugins })] }
  const { NestFactory } = load('@nestjs/core')
  const app = await closing(
    NestFactory.createApplicationContext(root, { logger: false, abortOnError: false }),
  )
  const txHost = app.get(TransactionHost)
  const inbox = await expectOneEffect(database, source, 'txHost', { txHost, Delivery })
  const handle = inbox.idempotent('wrong', () => txHost.tx.insert(Delivery, { id: 'b' }))
  await expectFailure(handle(1, { messageId: 'm' }), /TX_BYPASSED.*inbox\.once/)
})

it.each(['postgres', 'mysql'])('the CLS of Sequelize on %s', async (dialect) => {
  const database = await openDeliveries(dialect)
  const { Sequelize, DataTypes } = load('sequelize')
  const namespace = load('cls-hooked').createNamespace(`shop-${dialect}`)
  Sequelize.useCLS(namespace)
  // The namespace is global, and Sequelize has no call that removes it.
  onTestFinished(() => void delete Sequelize._cls)
  const sequelize = new Sequelize(database.url.replace(/^mariadb/, 'mysql'), { logging: false })
  onTestFinished(() => sequelize.close())
  const id = { type: DataTypes.STRING, primaryKey: true }
  const Delivery = sequelize.define('delivery', { id }, { timestamps: false, freezeTableName: true })
  await expectOneEffect(database, sequelize, 'namespace.get', { Delivery, namespace })
})
