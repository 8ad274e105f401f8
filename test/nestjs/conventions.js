// Nest's conventions, for any version of Nest. The gate passes the installed packages, and the deep test the others.
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { applications } from './application.js'

/** Returns the tests by title. They share the server whose URL `serverUrl` returns. */
export function conventions({ common, core, rxjs, fenbu, fenbuNest, fenbuRpc, serverUrl }) {
  const { BadRequestException, Injectable, Scope, UseGuards } = common
  const { Consume, FENBU_APP, FenbuModule, Provide, Subscribe } = fenbuNest
  const { moduleOf, withNest } = applications({ common, core, fenbuNest, serverUrl })

  const accepting = (isValid) => ({
    '~standard': {
      version: 1,
      vendor: 'test',
      validate: (value) => (isValid(value) ? { value } : { issues: [{ message: 'invalid' }] }),
    },
  })

  return {
    async 'acknowledges a message when its Observable completes, and retries it after an error'() {
      const events = new EventEmitter()
      class Mailer {
        send(_mail, { attempt }) {
          return rxjs.defer(async () => {
            if (attempt === 1) throw new Error('no connection')
            events.emit('sent', attempt)
          })
        }
        async announce(event) {
          return rxjs.defer(async () => events.emit('announced', event))
        }
        quote() {
          return rxjs.of(1, 2)
        }
      }
      Consume('mails', { retryDelaysMs: [1] })(Mailer.prototype, 'send')
      Subscribe('placed', 'mailer')(Mailer.prototype, 'announce')
      Consume('quotes')(Mailer.prototype, 'quote')
      await withNest({ providers: [Mailer] }, async ({ app }) => {
        const done = Promise.all([once(events, 'sent'), once(events, 'announced')])
        await app.queue('mails').send('a mail')
        await app.topic('placed').publish(7)
        assert.deepEqual(await done, [[2], [7]])
        assert.equal(await app.queue('quotes').request(0), 2)
      })
    },

    async 'answers a call with the last value of its Observable, or with all if it streams'() {
      const events = new EventEmitter()
      const number = accepting((value) => typeof value === 'number')
      const prices = fenbuRpc.defineService('price', {
        methods: {
          last: { output: number },
          none: {},
          all: { stream: number },
          flood: { stream: number },
          never: {},
        },
      })
      class Prices {
        #values = [1, 2]
        last() {
          return rxjs.from(this.#values)
        }
        none = async () => rxjs.EMPTY
        all = () =>
          rxjs.concat(
            rxjs.of(1),
            rxjs.timer(0),
            rxjs.throwError(() => new BadRequestException('no more')),
          )
        flood = () => rxjs.range(0, 10_001)
        never() {
          return new rxjs.Observable(() => {
            events.emit('subscribed')
            return () => events.emit('unsubscribed')
          })
        }
      }
      Provide(prices)(Prices)
      await withNest({ providers: [Prices] }, async ({ app }) => {
        const price = app.service(prices)
        assert.deepEqual([await price.last(), await price.none()], [2, undefined])

        const values = []
        const read = async (stream) => {
          for await (const value of stream) values.push(value)
        }
        await assert.rejects(read(price.all()), { code: 'RPC_HTTP_EXCEPTION', message: 'no more' })
        assert.deepEqual(values, [1, 0])
        await assert.rejects(read(price.flood()), { code: 'RPC_STREAM_STALLED' })

        const cancel = new AbortController()
        events.once('subscribed', () => cancel.abort())
        await Promise.all([
          once(events, 'unsubscribed'),
          assert.rejects(price.with({ signal: cancel.signal }).never()),
        ])
      })
    },

    async 'passes an HttpException below 500 to the caller, and counts it against no breaker'() {
      class Passengers {
        byId(id) {
          if (id === 500) throw new common.InternalServerErrorException('a secret')
          if (id !== 1) throw new common.NotFoundException(`no passenger ${id}`)
          return 'Ann'
        }
        add = () => rxjs.throwError(() => new BadRequestException(['name is empty']))
        async *list() {
          yield 'Ann'
          throw new common.ForbiddenException()
        }
      }
      Provide('passenger', { methods: ['byId', 'add', 'list'] })(Passengers)
      await withNest(
        { providers: [Passengers], options: { provide: { http: { port: 0 } } } },
        async ({ app }) => {
          const { address, http } = app.status.provider
          const caller = await fenbu.connect(`static:passenger=${address}`, {
            consume: { timeoutMs: 60_000 },
          })
          try {
            const passengers = caller.service('passenger', { breaker: { minCalls: 2 } })
            const response = { statusCode: 404, error: 'Not Found', message: 'no passenger 2' }
            const missing = {
              code: 'RPC_HTTP_EXCEPTION',
              outcome: 'unknown',
              message: 'no passenger 2',
              details: { status: 404, response },
            }
            for (let call = 0; call < 30; call++) await assert.rejects(passengers.byId(2), missing)
            assert.equal(await passengers.byId(1), 'Ann')
            await assert.rejects(passengers.byId(500), { code: 'RPC_INTERNAL', message: /^(?!.*secret)/ })
            assert.deepEqual((await passengers.add().catch((error) => error)).details.response.message, [
              'name is empty',
            ])
            await assert.rejects(
              async () => {
                for await (const name of passengers.list()) assert.equal(name, 'Ann')
              },
              ({ details }) => details.status === 403,
            )

            const headers = { 'content-type': 'application/json' }
            const answer = await fetch(`http://${http}/passenger/byId`, {
              method: 'POST',
              headers,
              body: '[2]',
            })
            assert.deepEqual([answer.status, await answer.json()], [404, missing])
          } finally {
            await caller.close()
          }
        },
      )
    },

    async 'refuses to start without the option pipeline, and lists the guards that it would skip'() {
      const guard = (name) =>
        ({
          [name]: class {
            canActivate = () => false
          },
        })[name]
      const guardMethod = (type, name, ...guards) =>
        UseGuards(...guards)(type.prototype, name, Object.getOwnPropertyDescriptor(type.prototype, name))
      class Base {}
      UseGuards(guard('Jwt'))(Base)
      class Users extends Base {
        remove() {}
        onMail() {}
        overHttp() {}
      }
      Provide('users', { methods: ['remove'] })(Users)
      Consume('mails')(Users.prototype, 'onMail')
      guardMethod(Users, 'remove', guard('Admin'))
      guardMethod(Users, 'onMail', new (guard('Sender'))())
      guardMethod(Users, 'overHttp', guard('Unrelated'))
      const Tenant = guard('Tenant')
      Injectable({ scope: Scope.REQUEST })(Tenant)
      const globals = [guard('Throttle'), Tenant].map((useClass) => ({ provide: core.APP_GUARD, useClass }))

      await assert.rejects(withNest({ providers: [Users, ...globals] }, assert.fail), {
        code: 'OPTION_INVALID',
        message:
          /skip: Jwt on Users; Admin on Users.remove; Sender on Users.onMail; Throttle, Tenant on the whole application.*option pipeline/,
      })
      await withNest({ providers: globals }, ({ entries }) => assert.deepEqual(entries, []))
    },

    async 'consumes with the same options in every order of imports'() {
      const listing = (name, queue, providers = []) =>
        moduleOf(name, { imports: [FenbuModule.forFeature({ queues: [queue] })], providers })
      const withSchema = (type) => ({ name: 'refunds', schema: accepting((value) => typeof value === type) })
      const cases = [
        { own: withSchema('number'), others: ['refunds', withSchema('string')], warnings: 0 },
        { own: 'refunds', others: ['refunds', withSchema('number')], warnings: 0 },
        { own: 'refunds', others: [withSchema('number'), withSchema('string')], warnings: 1 },
      ]
      for (const { own, others, warnings } of cases)
        for (const order of ['slice', 'toReversed']) {
          const events = new EventEmitter()
          class Refunds {
            onRefund = () => events.emit('outcome', 'handled')
          }
          Consume('refunds', { onDead: () => events.emit('outcome', 'refused') })(
            Refunds.prototype,
            'onRefund',
          )
          const imports = [
            ...others.map((queue, at) => listing(`Sender${at}`, queue)),
            listing('Worker', own, [Refunds]),
          ]
          await withNest({ imports: imports[order]() }, async ({ app, entries }) => {
            const [outcome] = await Promise.all([
              once(events, 'outcome'),
              app.queue('refunds').send('all of it'),
            ])
            assert.deepEqual(outcome, ['refused'])
            assert.equal(entries.filter(([, text]) => text.includes('those of Sender0')).length, warnings)
          })
        }
    },

    async 'provides every service before it starts a consumer'() {
      const started = []
      class Worker {
        work() {}
      }
      Consume('work')(Worker.prototype, 'work')
      class Stock {
        left() {}
      }
      Provide('stock', { methods: ['left'] })(Stock)
      const watcher = {
        provide: 'watcher',
        inject: [FENBU_APP],
        useFactory(app) {
          const { provide } = app
          app.provide = async (...given) => {
            await provide(...given)
            started.push(app.mq.status.consumers.length)
          }
        },
      }
      await withNest({ providers: [Worker, Stock, watcher] }, () => assert.deepEqual(started, [0]))
    },

    async 'logs one line for each event, with the stack of an error beside it'() {
      class Stock {
        take() {
          throw new TypeError('no\nshelf', { cause: new Error('flooded') })
        }
      }
      Provide('stock', { methods: ['take'] })(Stock)
      await withNest({ providers: [Stock] }, async ({ app, entries }) => {
        await assert.rejects(app.service('stock').take(), { code: 'RPC_INTERNAL' })
        const [[level, line, stack]] = entries
        assert.equal(level, 'error')
        assert.match(
          line,
          /^the handler of a call failed: TypeError: no shelf; caused by Error: flooded \(event=handler.failed service=stock method=take id=\w+\)$/,
        )
        assert.match(stack, /at Stock.take/)
      })
    },

    async 'ends leaders before a database module closes, and lets its hook wait for lead'() {
      for (const order of ['slice', 'toReversed']) {
        const events = []
        let leading
        class Pool {
          async onModuleDestroy() {
            events.push('pool closed')
            await leading
          }
        }
        const Database = moduleOf('Database', { providers: [Pool] })
        common.Global()(Database)
        class Billing {
          charge = () => 'charged'
        }
        Provide('billing', { methods: ['charge'] })(Billing)
        const imports = [Database, moduleOf('Jobs', { providers: [Billing] })][order]()
        await withNest({ imports, options: { drainTimeoutMs: 60_000 } }, async ({ nest, app }) => {
          const billing = app.service('billing')
          await new Promise((elected) => {
            const work = async (term) => {
              elected()
              await once(term.signal, 'abort')
              events.push(`leader ${await billing.charge()}`)
            }
            leading = assert.rejects(app.locks.lead('run', work), { code: 'LOCK_CLOSED' })
          })
          await Promise.all([nest.close(), leading])
          assert.deepEqual(events, ['leader charged', 'pool closed'])
        })
      }
    },
  }
}
