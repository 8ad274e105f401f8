import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'

/** Returns the tests of interceptors, by title. */
export function interceptors({ common, core, rxjs, fenbuNest, fenbuRpc }, helpers) {
  const { Inject, UseInterceptors, UsePipes } = common
  const { APP_INTERCEPTOR } = core
  const { Consume, Provide } = fenbuNest
  const { withNest, withPipeline, decorate, global, status, deadLetters } = helpers

  return {
    async 'gives a method its own call behind a limiter that starts it in the async context of another'() {
      // The first call's code starts both, as a limiter with callbacks starts the next task when one ends.
      const limiter = () => {
        const events = new EventEmitter()
        let isFirst = true
        return async (task) => {
          if (!isFirst) return await new Promise((resolve) => events.emit('queued', () => resolve(task())))
          isFirst = false
          const [startOther] = await once(events, 'queued')
          startOther()
          return await task()
        }
      }
      class Users {
        current() {
          return fenbuRpc.currentCall().metadata.user
        }
      }
      class NestUsers extends Users {}
      const [ofNest, ofProvider] = [limiter(), limiter()]
      const limited = {
        intercept: (_context, next) => rxjs.from(ofNest(() => rxjs.lastValueFrom(next.handle()))),
      }
      Reflect.decorate([Provide('nestUsers', { methods: ['current'] }), UseInterceptors(limited)], NestUsers)

      const interceptors = [(call, next) => (call.service === 'users' ? ofProvider(() => next()) : next())]
      const options = { pipeline: true, provide: { interceptors } }

      await withNest({ providers: [NestUsers], options }, async ({ app }) => {
        await app.provide('users', { current: Users.prototype.current })
        for (const service of ['nestUsers', 'users']) {
          const currentOf = (user) => app.service(service).with({ metadata: { user } }).current()
          assert.deepEqual(await Promise.all(['ann', 'bob'].map(currentOf)), ['ann', 'bob'])
        }
      })
    },

    async 'fails if an interceptor fails and an outer one turns that into a value, but not after a retry'() {
      let failures = 1
      class Stock {
        take() {
          return 'taken'
        }
        retried() {
          return 'taken'
        }
        handle() {}
      }
      const conflict = () => rxjs.throwError(() => new common.ConflictException('the commit failed'))
      const commit = { intercept: (_context, next) => next.handle().pipe(rxjs.mergeMap(conflict)) }
      const flaky = { intercept: (_context, next) => (failures-- > 0 ? conflict() : next.handle()) }
      const retry = { intercept: (_context, next) => next.handle().pipe(rxjs.retry(1)) }
      const envelope = {
        intercept: (_context, next) => next.handle().pipe(rxjs.catchError(() => rxjs.of({}))),
      }
      Provide('stock', { methods: ['take', 'retried'] })(Stock)
      for (const name of ['take', 'handle']) decorate(Stock, name, UseInterceptors(commit))
      decorate(Stock, 'retried', UseInterceptors(retry, flaky))
      const send = deadLetters(Stock, 'handle', 'uncommitted')

      await withPipeline([Stock, global(APP_INTERCEPTOR, envelope)], async ({ app }) => {
        await assert.rejects(app.service('stock').take(), status(409))
        assert.deepEqual(await send(app, 1), ['the commit failed', 2])
        assert.equal(await app.service('stock').retried(), 'taken')
      })
    },

    async 'keeps a message until its method has ended, and starts no method, after an interceptor has given up'() {
      const events = new EventEmitter()
      const log = []
      const timeout = rxjs
        .fromEvent(events, 'timeout')
        .pipe(rxjs.mergeMap(() => rxjs.throwError(() => new common.RequestTimeoutException())))
      const givesUp = { intercept: (_context, next) => next.handle().pipe(rxjs.takeUntil(timeout)) }
      class Orders {
        async handle(step) {
          log.push(`start ${step}`)
          await null
          if (step === 'paid') {
            events.emit('timeout')
            // A round trip to the broker gives the next message its chance to start.
            await this.app.queue('elsewhere').send(0)
          }
          log.push(`end ${step}`)
          events.emit(step)
        }
        late() {
          log.push('late')
        }
      }
      const slowPipe = {
        async transform() {
          events.emit('timeout')
          await once(events, 'refused')
        },
      }
      Inject(fenbuNest.FENBU_APP)(Orders.prototype, 'app')
      Reflect.decorate([Provide('orders', { methods: ['late'] }), UseInterceptors(givesUp)], Orders)
      Consume('steps', { retryDelaysMs: [], onDead: () => log.push('dead') })(Orders.prototype, 'handle')
      decorate(Orders, 'late', UsePipes(slowPipe))

      await withPipeline([Orders], async ({ app }) => {
        await assert.rejects(app.service('orders').late(1), status(408))
        events.emit('refused')

        const shipped = once(events, 'shipped')
        await Promise.all([app.queue('steps').send('paid'), app.queue('steps').send('shipped'), shipped])
        assert.deepEqual(log.slice(0, 2), ['start paid', 'end paid'])
      })
    },

    async 'neither accepts nor continues the work of an inner interceptor that an outer one has given up'() {
      const events = new EventEmitter()
      const log = []
      const givesUp = {
        intercept: (_context, next) =>
          rxjs.race(next.handle(), rxjs.fromEvent(events, 'timeout').pipe(rxjs.take(1))),
      }
      const firstOnly = { intercept: (_context, next) => next.handle().pipe(rxjs.take(1)) }
      const transaction = {
        async intercept(_context, next) {
          await null
          events.emit('timeout', 'a fallback')
          await new Promise(setImmediate)
          try {
            return rxjs.of(await rxjs.lastValueFrom(next.handle()))
          } finally {
            log.push('rolled back')
          }
        },
      }
      class Orders {
        write() {
          log.push('written')
        }
        never() {
          return new rxjs.Observable(() => void events.emit('timeout', 'a fallback'))
        }
      }
      Reflect.decorate(
        [Provide('orders', { methods: ['never'] }), UseInterceptors(firstOnly, givesUp)],
        Orders,
      )
      decorate(Orders, 'write', UseInterceptors(transaction))
      const send = deadLetters(Orders, 'write', 'given up')

      await withPipeline([Orders], async ({ app }) => {
        await assert.rejects(app.service('orders').never(), { code: 'RPC_CANCELLED' })
        assert.match((await send(app, 1))[0], /stopped waiting/)
        assert.deepEqual(log, ['rolled back', 'rolled back'])
      })
    },

    async 'shows an outer interceptor the failure that an inner one hides, and fails work that is cut off'() {
      const events = new EventEmitter()
      const cached = []
      const cache = {
        intercept: (_context, next) => next.handle().pipe(rxjs.tap((value) => cached.push(value))),
      }
      const envelope = {
        intercept: (_context, next) => next.handle().pipe(rxjs.catchError(() => rxjs.of('failed'))),
      }
      const cuts = {
        intercept: (_context, next) => next.handle().pipe(rxjs.takeUntil(rxjs.fromEvent(events, 'timeout'))),
      }
      const first = { intercept: async (_context, next) => rxjs.of(await rxjs.firstValueFrom(next.handle())) }
      class Orders {
        fails() {
          throw new common.ConflictException()
        }
        twoSteps() {
          return rxjs.concat(
            rxjs.of('reserved'),
            new rxjs.Observable(() => void setImmediate(() => events.emit('timeout'))),
          )
        }
        single() {
          return rxjs.of('reserved', 'done')
        }
      }
      Provide('orders', { methods: ['fails', 'twoSteps', 'single'] })(Orders)
      decorate(Orders, 'fails', UseInterceptors(cache, envelope))
      decorate(Orders, 'twoSteps', UseInterceptors(cuts))
      decorate(Orders, 'single', UseInterceptors(first))

      await withPipeline([Orders], async ({ app }) => {
        await assert.rejects(app.service('orders').fails(), status(409))
        assert.deepEqual(cached, [])
        await assert.rejects(app.service('orders').twoSteps(), { code: 'RPC_CANCELLED' })
        assert.equal(await app.service('orders').single(), 'done')
      })
    },

    async 'keeps a failure that an interceptor hides, and accepts its retry'() {
      const store = new AsyncLocalStorage()
      let runs = 0
      class Flaky {
        async hidden() {
          await new Promise(setImmediate)
          throw new common.ConflictException('taken')
        }
        retried() {
          if (++runs === 1) throw new Error('not yet')
          return `${store.getStore()} ${fenbuRpc.currentCall().method}`
        }
      }
      const hiding = {
        intercept(context, next) {
          const http = context.switchToHttp()
          const { body } = http.getRequest()
          if (body === 'respond') return rxjs.of(http.getResponse().status(402).send('pay first'))
          if (body === 'race') return rxjs.race(next.handle(), rxjs.from(Promise.resolve('early')))
          return next.handle().pipe(rxjs.catchError(() => rxjs.of({ code: 500 })))
        },
      }
      const retrying = {
        intercept: (_context, next) => store.run('stored', () => next.handle().pipe(rxjs.retry(1))),
      }
      decorate(Flaky, 'hidden', UseInterceptors(hiding))
      decorate(Flaky, 'retried', UseInterceptors(retrying))
      Provide('flaky', { methods: ['hidden', 'retried'] })(Flaky)
      const dead = deadLetters(Flaky, 'hidden', 'hidden')

      await withPipeline([Flaky], async ({ app }) => {
        const flaky = app.service('flaky')
        await assert.rejects(flaky.hidden('catch'), status(409))
        await assert.rejects(flaky.hidden('race'), { code: 'RPC_CANCELLED' })
        await assert.rejects(flaky.hidden('respond'), status(402))
        assert.deepEqual(await dead(app, 'catch'), ['taken', 2])
        assert.equal(await flaky.retried(), 'stored retried')
      })
    },
  }
}
