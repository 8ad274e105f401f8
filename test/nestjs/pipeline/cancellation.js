import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'

/** Returns the tests of calls and messages whose sender stops waiting, by title. */
export function cancellation({ common, rxjs, fenbuNest, fenbuRpc }, helpers) {
  const { UseInterceptors } = common
  const { Consume, Provide } = fenbuNest
  const { withPipeline, decorate, status } = helpers

  const aborted = (signal) => signal.aborted || once(signal, 'abort')

  /** The usual interceptor for a transaction of TypeORM. `connect` stands for the wait for a pooled connection. */
  function transactional(connect = () => {}) {
    const events = new EventEmitter()
    const log = []
    const interceptor = {
      async intercept(context, next) {
        await connect(context)
        log.push('begin')
        return next.handle().pipe(
          rxjs.tap({ complete: () => log.push('commit'), error: () => log.push('rollback') }),
          rxjs.finalize(() => events.emit('released', log.splice(0))),
        )
      },
    }
    return { interceptor, log, released: async () => (await once(events, 'released'))[0] }
  }

  return {
    async 'lets an interceptor commit or roll back after the caller has cancelled'() {
      let cancel
      const cancelAndWait = () => {
        cancel.abort()
        return aborted(fenbuRpc.currentCall().signal)
      }
      const { interceptor, log, released } = transactional(
        (context) => context.getHandler().name === 'queued' && cancelAndWait(),
      )
      const retries = { intercept: (_context, next) => next.handle().pipe(rxjs.retry()) }
      class Bank {
        async transfer() {
          log.push('debit')
          await cancelAndWait()
          log.push('credit')
        }
        queued() {
          log.push('started')
        }
        observable() {
          return rxjs.from(this.transfer())
        }
      }
      const methods = ['transfer', 'queued', 'observable']
      Reflect.decorate([Provide('bank', { methods }), UseInterceptors(interceptor, retries)], Bank)

      await withPipeline([Bank], async ({ app }) => {
        const logOf = async (method) => {
          cancel = new AbortController()
          const call = app.service('bank').with({ signal: cancel.signal })[method]()
          return (await Promise.all([released(), assert.rejects(call)]))[0]
        }
        assert.deepEqual(await logOf('transfer'), ['begin', 'debit', 'credit', 'commit'])
        assert.deepEqual(await logOf('queued'), ['begin', 'rollback'])
        assert.deepEqual(await logOf('observable'), ['begin', 'debit', 'credit', 'commit'])
      })
    },

    async 'lets an interceptor commit after the timeout of a message'() {
      const { interceptor, log, released } = transactional()
      class Bank {
        async handle(_body, { signal }) {
          await aborted(signal)
          log.push('credit')
        }
      }
      Consume('slow transfers', { handlerTimeoutMs: 500, retryDelaysMs: [], onDead() {} })(
        Bank.prototype,
        'handle',
      )
      decorate(Bank, 'handle', UseInterceptors(interceptor))

      await withPipeline([Bank], async ({ app }) => {
        const [steps] = await Promise.all([released(), app.queue('slow transfers').send(1)])
        assert.deepEqual(steps, ['begin', 'credit', 'commit'])
      })
    },

    async 'rolls back an attempt that has timed out, also after its retry has succeeded'() {
      const events = new EventEmitter()
      const log = []
      const timeout = rxjs
        .fromEvent(events, 'timeout')
        .pipe(rxjs.mergeMap(() => rxjs.throwError(() => 'late')))
      const retries = {
        intercept: (_context, next) => next.handle().pipe(rxjs.takeUntil(timeout), rxjs.retry(1)),
      }
      const transaction = {
        async intercept(_context, next) {
          const result = rxjs.lastValueFrom(next.handle())
          log.push(await result.then(() => 'commit').catch(() => 'rollback'))
          events.emit('ended')
          return rxjs.from(result)
        },
      }
      let runs = 0
      class Bank {
        async pay() {
          if (++runs > 1) return
          events.emit('timeout')
          await once(events, 'answered')
        }
      }
      Reflect.decorate([Provide('bank', { methods: ['pay'] }), UseInterceptors(retries, transaction)], Bank)

      await withPipeline([Bank], async ({ app }) => {
        await app.service('bank').pay()
        events.emit('answered')
        await once(events, 'ended')
        assert.deepEqual(log, ['commit', 'rollback'])
      })
    },

    async 'stores the result of a key whose first caller has timed out'() {
      const paid = []
      let timedOut
      let firstCall
      class Bank {
        async pay(key) {
          paid.push(key)
          timedOut = aborted(fenbuRpc.currentCall().signal)
          await timedOut
          // The provider's timer can fire before the caller's, which would then still receive the result.
          await firstCall
          return 'paid'
        }
      }
      Provide('bank', { methods: ['pay'] })(Bank)

      await withPipeline([Bank], async ({ app }) => {
        // On a busy machine a short timeout passes before the method has started.
        let key
        for (let timeoutMs = 100; !paid.includes(key); timeoutMs *= 2) {
          key = `payment-${timeoutMs}`
          firstCall = assert.rejects(app.service('bank').with({ idempotencyKey: key, timeoutMs }).pay(key))
          await firstCall
        }
        // A repeat that arrives earlier would extend the deadline of the method.
        await timedOut
        assert.equal(await app.service('bank').with({ idempotencyKey: key }).pay(key), 'paid')
        assert.equal(paid.filter((each) => each === key).length, 1)
      })
    },

    async 'stores no failure for a key before its method has started, and stores one afterwards'() {
      const failures = [new common.HttpException('busy', 429), new Error('no connection')]
      let runs = 0
      class Bank {
        pay() {
          runs++
          throw new common.ConflictException()
        }
      }
      const connects = {
        intercept: (_context, next) =>
          failures.length > 0 ? Promise.reject(failures.shift()) : next.handle(),
      }
      Reflect.decorate([Provide('bank', { methods: ['pay'] }), UseInterceptors(connects)], Bank)

      await withPipeline([Bank], async ({ app }) => {
        const pay = () => app.service('bank').with({ idempotencyKey: 'payment' }).pay()
        await assert.rejects(pay(), status(429))
        await assert.rejects(pay(), { code: 'RPC_INTERNAL' })
        await assert.rejects(pay(), status(409))
        await assert.rejects(pay(), status(409))
        assert.equal(runs, 1)
      })
    },

    async 'shuts down only after a method that an interceptor has given up'() {
      const events = new EventEmitter()
      const log = []
      const timeout = rxjs
        .fromEvent(events, 'timeout')
        .pipe(rxjs.mergeMap(() => rxjs.throwError(() => new common.RequestTimeoutException())))
      class Bank {
        async transfer() {
          await null
          events.emit('timeout')
          await once(events, 'drained')
          await new Promise(setImmediate)
          log.push('credit')
        }
        onModuleDestroy() {
          log.push('destroyed')
        }
      }
      const givesUp = { intercept: (_context, next) => next.handle().pipe(rxjs.takeUntil(timeout)) }
      Reflect.decorate([Provide('bank', { methods: ['transfer'] }), UseInterceptors(givesUp)], Bank)

      await withPipeline([Bank], async ({ app }) => {
        await assert.rejects(app.service('bank').transfer(), status(408))
        await app.drain()
        setImmediate(() => events.emit('drained'))
      })
      assert.deepEqual(log, ['credit', 'destroyed'])
    },
  }
}
