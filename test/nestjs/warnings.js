// The warnings for work that is skipped or emptied, for any version of Nest.
import assert from 'node:assert/strict'
import Libsql from 'libsql'
import { pipelineHelpers } from './pipeline/helpers.js'

/** Returns the tests by title. */
export function warnings(given) {
  const { common, core, fenbuNest } = given
  const { withNest, withPipeline, decorate, global, CurrentUser } = pipelineHelpers(given)

  class Serializer {
    intercept = (_context, next) => next.handle()
  }

  return {
    async 'warns of the pipes, interceptors, filters and parameter decorators that it skips'() {
      class Filter {
        catch() {}
      }
      class Users {
        find() {}
        overHttp() {}
      }
      fenbuNest.Provide('users', { methods: ['find'] })(Users)
      common.UseInterceptors(Serializer)(Users)
      for (const method of ['find', 'overHttp']) {
        decorate(Users, method, common.UsePipes(new common.ParseIntPipe()), common.UseFilters(Filter))
        CurrentUser()(Users.prototype, method, 1)
      }
      const providers = [
        Users,
        global(core.APP_PIPE, new common.DefaultValuePipe(1)),
        global(core.APP_INTERCEPTOR, new Serializer()),
      ]

      await withNest({ providers }, ({ entries }) =>
        assert.deepEqual(/skipped: (.*?)\. The/.exec(entries[0][1])[1].split('; '), [
          'ParseIntPipe on Users.find',
          'DefaultValuePipe on the whole application, including Users',
          'Serializer on Users',
          'Serializer on the whole application, including Users',
          'Filter on Users.find',
          'the decorator of parameter 2 of Users.find',
        ]),
      )
      await withPipeline(providers, ({ entries }) => assert.deepEqual(entries, []))
    },

    async 'warns of a property name in a parameter decorator, and of an interceptor on a schedule'() {
      class Billing {
        bill() {}
        report() {}
      }
      decorate(Billing, 'bill', fenbuNest.Consume('named'))
      common.Body('id')(Billing.prototype, 'bill', 0)
      decorate(
        Billing,
        'report',
        fenbuNest.Schedule('report', '0 3 * * *'),
        common.UseInterceptors(Serializer),
      )
      const client = new Libsql(':memory:')

      await withNest(
        { providers: [Billing], options: { pipeline: true, workflows: { client } } },
        ({ entries }) => {
          assert.match(entries[0][1], /skips Serializer on Billing.report/)
          assert.match(entries[1][1], /parameter 1 of Billing.bill .* "id"/)
        },
      )
      client.close()
    },

    async 'warns once if a pipe removes every property of an event'() {
      class Billing {
        bill() {}
      }
      decorate(Billing, 'bill', fenbuNest.Consume('emptied'))
      const whitelist = { transform: (event) => Object.assign(event, { total: undefined }) }

      await withPipeline([Billing, global(core.APP_PIPE, whitelist)], async ({ app, entries }) => {
        for (const event of [{}, { id: 7, total: 1 }]) await app.queue('emptied').request(event)
        assert.deepEqual(entries, [])

        for (const total of [1, 2]) await app.queue('emptied').request({ total })
        assert.equal(entries.length, 1)
        assert.match(entries[0][1], /removed every property of argument 1 of Billing.bill/)
      })
    },
  }
}
