import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { PassThrough } from 'node:stream'

/** Returns the tests of streams, by title. */
export function streams({ common, rxjs, fenbuNest, fenbuRpc }, helpers) {
  const { UseInterceptors } = common
  const { Provide } = fenbuNest
  const { withPipeline, decorate, any, status, collect, jwt, as } = helpers

  return {
    async 'destroys an idle stream whose caller has left'() {
      const source = new PassThrough({ objectMode: true })
      const feed = fenbuRpc.defineService('feed', { methods: { tail: { stream: any } } })
      class Feed {
        tail() {
          source.write('line')
          return source
        }
      }
      Provide(feed)(Feed)

      await withPipeline([Feed], async ({ app }) => {
        const closed = new Promise((resolve) => source.once('close', resolve))
        for await (const line of app.service(feed).tail()) {
          assert.equal(line, 'line')
          break
        }
        await closed
      })
    },

    async 'guards a stream, intercepts each value, keeps the pace of its caller, and ends it with the call'() {
      const events = new EventEmitter()
      const feed = fenbuRpc.defineService('feed', {
        methods: { count: { stream: any }, ticks: { stream: any }, never: {}, undeclared: {} },
      })
      class Feed {
        async *count() {
          try {
            for (let value = 1; ; value++) yield value
          } finally {
            events.emit('ended')
          }
        }
        ticks() {
          return rxjs.concat(
            rxjs.of(1, 2),
            rxjs.throwError(() => new common.GoneException()),
          )
        }
        never() {
          return new rxjs.Observable(() => {
            events.emit('subscribed')
            return () => events.emit('unsubscribed')
          })
        }
        undeclared() {
          return this.count()
        }
      }
      const doubling = { intercept: (_context, next) => next.handle().pipe(rxjs.map((value) => value * 2)) }
      Provide(feed)(Feed)
      for (const name of ['count', 'ticks']) decorate(Feed, name, UseInterceptors(doubling))

      await withPipeline([Feed, jwt], async ({ app }) => {
        await assert.rejects(collect(app.service(feed).count()), status(401))
        const signed = app.service(feed).with(as('ann'))

        // An unpaced generator would exceed the 10,000 values that may wait.
        const ended = once(events, 'ended')
        let expected = 0
        for await (const value of signed.count()) {
          expected += 2
          assert.equal(value, expected)
          if (value === 21_000) break
        }
        await ended

        const values = []
        await assert.rejects(collect(signed.ticks(), values), status(410))
        assert.deepEqual(values, [2, 4])
        await assert.rejects(signed.undeclared(), { code: 'RPC_METHODS_INVALID' })

        const cancel = new AbortController()
        events.once('subscribed', () => cancel.abort())
        await Promise.all([
          once(events, 'unsubscribed'),
          assert.rejects(signed.with({ signal: cancel.signal }).never()),
        ])
      })
    },
  }
}
