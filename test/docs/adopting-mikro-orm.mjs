// Runs beside the compiled `orm.mts` of docs/guide/adopting-mikro-orm.md, and prints what each case has committed, as JSON.
import { TransactionPropagation } from '@mikro-orm/core'
import { connect } from 'fenbu'
import { openInbox, openOutbox } from 'fenbu/transaction'
import { amqpUrl, databaseUrl } from './config.mjs'
import { db, Mail, orm, Ticket, transactionOf } from './orm.mjs'

// The topic has no subscriber, so a committed event stays in the table, where it can be counted.
const app = await connect({ registry: databaseUrl, mq: amqpUrl })
const topic = app.topic('ticket.checked')
const outbox = await openOutbox(db, { topics: [topic], schema: 'fenbu' })
const inbox = await openInbox(db, { schema: 'fenbu' })

const transactional = (work) => orm.em.fork().transactional(work)
const publish = (em, seat) => outbox.publish(transactionOf(em), topic, seat)
const issue = (em, seat) => {
  em.create(Ticket, { seat })
  return publish(em, seat)
}
const fail = () => Promise.reject(new Error('failed'))
const once = (em, messageId, work) => inbox.once(transactionOf(em), { consumer: 'check', messageId }, work)

const cases = {
  commit: (seat) => transactional((em) => issue(em, seat)),
  rollback: (seat) =>
    transactional(async (em) => {
      await issue(em, seat)
      await em.flush()
      await fail()
    }),
  failedFlush: (seat) =>
    transactional(async (em) => {
      await issue(em, seat)
      em.create(Ticket, { seat: 'commit' })
    }),
  caughtFailure: (seat) =>
    transactional(async (em) => {
      await issue(em, seat)
      await em.flush()
      await em.execute('select 1 / 0').catch(() => {})
    }),
  concurrent: (seat) =>
    Promise.all(
      Array.from({ length: 30 }, (_, n) =>
        transactional(async (em) => {
          await issue(em, `${seat}/${n}`)
          await em.flush()
          if (n % 3 === 0) await fail()
        }).catch((error) => (error.message === 'failed' ? undefined : Promise.reject(error))),
      ),
    ),
  savepoint: (seat) =>
    transactional(async (em) => {
      await em.transactional((inner) => issue(inner, `${seat}/inner`).then(fail)).catch(() => {})
      await issue(em, `${seat}/outer`)
    }),
  globalManager: (seat) => transactional(() => issue(orm.em, seat).then(fail)),
  noTransaction: (seat) => publish(orm.em.fork(), seat),
  forkPublishes: (seat) => transactional((em) => publish(em.fork(), seat)),
  disabledTransactions: (seat) =>
    orm.em.fork({ disableTransactions: true }).transactional((em) => publish(em, seat)),
  async afterRollback(seat) {
    let kept
    await transactional((em) => {
      kept = transactionOf(em)
      return fail()
    }).catch(() => {})
    await outbox.publish(kept, topic, seat)
  },
  async notAwaited(seat) {
    let publishing
    await transactional((em) => {
      publishing = publish(em, seat).catch(() => {})
      return fail()
    }).finally(() => publishing)
  },
  requiresNew: (seat) =>
    transactional(async (em) => {
      await em.transactional((inner) => publish(inner, seat), {
        propagation: TransactionPropagation.REQUIRES_NEW,
      })
      await issue(em, seat).then(fail)
    }),
  forkWrites: (seat) =>
    transactional(async (em) => {
      await em.fork().insert(Ticket, { seat })
      await publish(em, seat).then(fail)
    }),
  concurrentDuplicates: (seat) =>
    Promise.all(
      Array.from({ length: 30 }, (_, n) =>
        transactional((em) => once(em, seat, () => issue(em, `${seat}/${n}`))),
      ),
    ),
  async redeliveryAfterFailedFlush(seat) {
    await transactional((em) => once(em, seat, async () => em.create(Mail, { seat: 'x'.repeat(300) }))).catch(
      () => {},
    )
    await transactional((em) => once(em, seat, () => issue(em, seat)))
  },
  idempotent: (seat) =>
    inbox.idempotent('check', async (_, tx) => {
      await orm.em.fork().insert(Ticket, { seat })
      await outbox.publish(tx, topic, seat).then(fail)
    })(seat, { messageId: seat }),
}

const EVENTS = 'select event from fenbu.fenbu_event'
const results = {}
for (const [name, run] of Object.entries(cases)) {
  const error = await run(name).then(
    () => undefined,
    ({ code, message }) => code ?? message,
  )
  const isOfCase = (seat) => seat.split('/')[0] === name
  const em = orm.em.fork()
  const tickets = (await em.findAll(Ticket)).filter(({ seat }) => isOfCase(seat)).length
  const events = (await em.execute(EVENTS)).filter(({ event }) => isOfCase(JSON.parse(event))).length
  results[name] = { tickets, events, error }
}

const withOptions = await orm.schema.getUpdateSchemaSQL()
Object.assign(orm.config.get('schemaGenerator'), { ignoreSchema: [], skipTables: [] })
const schemaUpdate = { withOptions, withoutOptions: await orm.schema.getUpdateSchemaSQL() }
console.log(JSON.stringify({ ...results, schemaUpdate }))

await outbox.close()
await app.close()
await inbox.close()
await orm.close()
