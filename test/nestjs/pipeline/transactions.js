import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'

/** Returns the tests of interceptors that hold a transaction or a connection beside a timeout, a retry or a fallback, by title. */
export function transactions({ common, rxjs, fenbuNest, fenbuRpc }, helpers) {
  const { UseInterceptors } = common
  const { Consume, Provide } = fenbuNest
  const { withPipeline, decorate, status, collect, deadLetters } = helpers

  const intercepting = (wrap) => ({ intercept: (_context, next) => wrap(next) })
  const nextTurn = () => new Promise(setImmediate)

  /** Returns a log, and interceptors whose timers the event `timeout` replaces. */
  function fixture() {
    const events = new EventEmitter()
    const log = []
    const timer = rxjs.fromEvent(events, 'timeout').pipe(rxjs.take(1))
    const late = timer.pipe(rxjs.mergeMap(() => rxjs.throwError(() => new common.RequestTimeoutException())))
    const inTransaction = (next) =>
      rxjs.defer(() => {
        log.push('begin')
        return next.handle().pipe(
          rxjs.concatMap(async (result) => {
            log.push('commit')
            return result
          }),
          rxjs.catchError(async (error) => {
            await nextTurn()
            log.push('rollback')
            throw error
          }),
          rxjs.finalize(() => {
            log.push('release')
            events.emit('released')
          }),
        )
      })
    const timeout = intercepting((next) => next.handle().pipe(rxjs.takeUntil(late)))
    return { events, log, timer, timeout, inTransaction, transaction: intercepting(inTransaction) }
  }

  /** A service and consumer whose method writes twice, with a timeout between the writes. */
  function slowBank({ events, log }, ...interceptors) {
    class Bank {
      async transfer() {
        log.push('debit')
        await nextTurn()
        events.emit('timeout')
        for (let turn = 0; turn < 5; turn++) await nextTurn()
        log.push('credit')
      }
      observable() {
        return rxjs.from(this.transfer())
      }
    }
    const methods = ['transfer', 'observable']
    Reflect.decorate([Provide('bank', { methods }), UseInterceptors(...interceptors)], Bank)
    return Bank
  }

  return {
    async 'rolls back each transaction that an interceptor retries after the caller has cancelled'() {
      const { events, log, inTransaction } = fixture()
      const cancel = new AbortController()
      class Bank {
        async transfer() {
          const aborted = once(fenbuRpc.currentCall().signal, 'abort')
          cancel.abort()
          await aborted
          throw new Error('could not serialize access')
        }
      }
      const retrying = intercepting((next) =>
        inTransaction(next).pipe(
          rxjs.retry({ count: 1, delay: nextTurn }),
          rxjs.finalize(() => events.emit('ended')),
        ),
      )
      Reflect.decorate([Provide('bank', { methods: ['transfer'] }), UseInterceptors(retrying)], Bank)

      await withPipeline([Bank], async ({ app }) => {
        const call = app.service('bank').with({ signal: cancel.signal }).transfer()
        await Promise.all([once(events, 'ended'), assert.rejects(call)])
        await nextTurn()
        assert.deepEqual(log, ['begin', 'rollback', 'release', 'begin', 'rollback', 'release'])
      })
    },

    async 'rolls back a transaction inside a timeout after its method has ended'() {
      for (const method of ['transfer', 'observable']) {
        const given = fixture()
        const Bank = slowBank(given, given.timeout, given.transaction)
        Bank.prototype.onModuleDestroy = () => given.log.push('destroyed')

        await withPipeline([Bank], ({ app }) => assert.rejects(app.service('bank')[method](), status(408)))
        assert.deepEqual(given.log, ['begin', 'debit', 'credit', 'rollback', 'release', 'destroyed'])
      }
    },

    async 'keeps a message until a run that has timed out has ended, also if its retry succeeds'() {
      const { events, log, timer } = fixture()
      const late = timer.pipe(rxjs.mergeMap(() => rxjs.throwError(() => 'late')))
      const retrying = intercepting((next) => next.handle().pipe(rxjs.takeUntil(late), rxjs.retry(1)))
      let runs = 0
      class Orders {
        async handle(step) {
          if (++runs === 1) {
            events.emit('timeout')
            // A round trip to the broker gives the next message its chance to start.
            await this.app.queue('elsewhere').send(0)
          }
          log.push(step)
          events.emit(step)
        }
      }
      common.Inject(fenbuNest.FENBU_APP)(Orders.prototype, 'app')
      Consume('retried steps')(Orders.prototype, 'handle')
      decorate(Orders, 'handle', UseInterceptors(retrying))

      await withPipeline([Orders], async ({ app }) => {
        const steps = app.queue('retried steps')
        await Promise.all([once(events, 'shipped'), steps.send('paid'), steps.send('shipped')])
        assert.deepEqual(log, ['paid', 'paid', 'shipped'])
      })
    },

    async "rolls back a message's transaction outside a timeout after its method has ended"() {
      const given = fixture()
      const Bank = slowBank(given, given.transaction, given.timeout)
      const send = deadLetters(Bank, 'transfer', 'late transfers')

      await withPipeline([Bank], async ({ app }) => {
        await send(app, 1)
        assert.deepEqual(given.log.slice(0, 5), ['begin', 'debit', 'credit', 'rollback', 'release'])
      })
    },

    async 'does not commit on a fallback value while the method is running'() {
      const pending = (timer) => timer.pipe(rxjs.map(() => 'pending'))
      const fallbacks = [
        ['rollback', (work, timer) => work.pipe(rxjs.takeUntil(timer), rxjs.defaultIfEmpty('pending'))],
        ['rollback', (work, timer) => rxjs.merge(work, pending(timer)).pipe(rxjs.first())],
        // This one stays subscribed to the method, whose result therefore counts.
        [
          'commit',
          (work, timer) => rxjs.from(Promise.race([work, timer].map((it) => rxjs.lastValueFrom(it)))),
        ],
      ]
      for (const [end, fallback] of fallbacks) {
        const given = fixture()
        const inner = intercepting((next) => fallback(next.handle(), given.timer))
        const Bank = slowBank(given, given.transaction, inner)

        await withPipeline([Bank], async ({ app }) => {
          const call = app.service('bank').transfer()
          await (end === 'commit' ? call : assert.rejects(call, { code: 'RPC_CANCELLED' }))
        })
        const steps = given.log.filter((step) => step !== 'credit' || end === 'commit')
        assert.deepEqual(steps, ['begin', 'debit', ...(end === 'commit' ? ['credit'] : []), end, 'release'])
      }
    },

    async 'frees the connection of an interceptor that gets it after a timeout, or after the caller has left a stream'() {
      for (const method of ['row', 'rows']) {
        const { events, log, timeout, inTransaction } = fixture()
        const cancel = new AbortController()
        const connecting = intercepting(async (next) => {
          const aborted = once(fenbuRpc.currentCall().signal, 'abort')
          await nextTurn()
          if (method === 'row') events.emit('timeout')
          else await Promise.all([aborted, cancel.abort()])
          await nextTurn()
          return inTransaction(next)
        })
        class Reports {
          row() {
            log.push('started')
          }
          async *rows() {
            yield log.push('started')
          }
        }
        Reflect.decorate(
          [Provide('reports', { methods: [method] }), UseInterceptors(timeout, connecting)],
          Reports,
        )

        await withPipeline([Reports], async ({ app }) => {
          const reports = app.service('reports').with({ signal: cancel.signal })
          const call = method === 'row' ? reports.row() : collect(reports.rows())
          await Promise.all([once(events, 'released'), assert.rejects(call)])
          assert.deepEqual(log, method === 'row' ? ['begin', 'rollback', 'release'] : ['begin', 'release'])
        })
      }
    },

    async 'runs an inner interceptor, but not the method, after the caller has cancelled'() {
      const { events, log, transaction } = fixture()
      const cancel = new AbortController()
      const waiting = intercepting(async (next) => {
        await Promise.all([once(fenbuRpc.currentCall().signal, 'abort'), cancel.abort()])
        return next.handle()
      })
      const Bank = slowBank({ events, log }, waiting, transaction)

      await withPipeline([Bank], async ({ app }) => {
        const call = app.service('bank').with({ signal: cancel.signal }).transfer()
        await Promise.all([once(events, 'released'), assert.rejects(call)])
        assert.deepEqual(log, ['begin', 'rollback', 'release'])
      })
    },

    async 'neither waits for nor continues a retry without a count after a timeout'() {
      const { events, timeout } = fixture()
      const attempts = []
      let failures = 0
      const endless = intercepting(async (next) => {
        for (;;) {
          const result = await rxjs.lastValueFrom(next.handle()).then(rxjs.of, () => undefined)
          if (result) return result
          if (++failures > 1) continue
          events.emit('timeout')
          // The loop continues only when the message is in its next attempt.
          await once(events, 'sent')
        }
      })
      class Mails {
        send(_mail, { attempt }) {
          attempts.push(attempt)
          if (attempt === 1) throw new Error('the mail server is down')
          events.emit('sent')
        }
      }
      Consume('endless mails', { retryDelaysMs: [1] })(Mails.prototype, 'send')
      decorate(Mails, 'send', UseInterceptors(timeout, endless))

      await withPipeline([Mails], async ({ app }) => {
        await Promise.all([once(events, 'sent'), app.queue('endless mails').send(1)])
        await nextTurn()
        assert.deepEqual(attempts, [1, 2])
        assert.equal(failures, 1 + 100)
      })
    },

    async 'accepts the faster of two runs that an interceptor races'() {
      let runs = 0
      class Prices {
        price() {
          return ++runs === 1 ? 'first' : rxjs.NEVER
        }
      }
      const hedging = intercepting((next) => rxjs.race(next.handle(), next.handle()))
      Reflect.decorate([Provide('prices', { methods: ['price'] }), UseInterceptors(hedging)], Prices)

      await withPipeline([Prices], async ({ app }) =>
        assert.equal(await app.service('prices').price(), 'first'),
      )
    },

    async 'finishes a call before a transient provider or the class of an interceptor is destroyed'() {
      const events = new EventEmitter()
      const log = []
      class Pool {
        onModuleDestroy() {
          log.push('destroyed')
        }
      }
      class Audit extends Pool {
        intercept(_context, next) {
          return next.handle()
        }
      }
      class Orders {
        async place() {
          events.emit('started')
          for (let turn = 0; turn < 5; turn++) await nextTurn()
          log.push('placed')
        }
      }
      common.Injectable({ scope: common.Scope.TRANSIENT })(Pool)
      common.Injectable()(Audit)
      common.Inject(Pool)(Orders, undefined, 0)
      Reflect.decorate([Provide('orders', { methods: ['place'] }), UseInterceptors(Audit)], Orders)

      await withPipeline([Pool, Orders], async ({ nest, app }) => {
        const closed = once(events, 'started').then(() => nest.close())
        await Promise.all([app.service('orders').place(), closed])
        assert.deepEqual(log, ['placed', 'destroyed', 'destroyed'])
      })
    },
  }
}
