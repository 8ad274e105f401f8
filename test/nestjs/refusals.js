// The refusals at the start for work that would be skipped or emptied, for any version of Nest.
import assert from 'node:assert/strict'
import Libsql from 'libsql'
import { pipelineHelpers } from './pipeline/helpers.js'

/** Returns the tests by title. */
export function refusals(given) {
  const { common, core, fenbuNest } = given
  const { withNest, withPipeline, decorate, global, CurrentUser } = pipelineHelpers(given)

  class Serializer {
    intercept = (_context, next) => next.handle()
  }

  class Admins {
    canActivate = () => false
  }
  const refuses = (application, message) =>
    assert.rejects(withNest(application, assert.fail), { code: 'OPTION_INVALID', message })

  /** A decorator that replaces the method, and copies none of its metadata. */
  const wrap = (_prototype, _name, descriptor) => {
    const inner = descriptor.value
    descriptor.value = function (...args) {
      return inner.apply(this, args)
    }
  }
  /** A class whose method has the decorators, in the order of the source. */
  function decorated(...decorators) {
    class Billing {
      bill() {}
    }
    Object.defineProperty(Billing.prototype, 'bill', decorate(Billing, 'bill', ...decorators))
    return Billing
  }

  return {
    async 'lists the pipes, interceptors, filters and parameter decorators that it would skip'() {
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

      const skipped = [
        'ParseIntPipe on Users.find',
        'DefaultValuePipe on the whole application, including Users',
        'Serializer on Users',
        'Serializer on the whole application, including Users',
        'Filter on Users.find',
        'the decorator of parameter 2 of Users.find',
      ]

      await refuses({ providers }, new RegExp(`skip: ${skipped.join('; ')}\\. Set`))
      for (const options of [{ pipeline: true }, { pipeline: false }, { serve: false }])
        await withNest({ providers, options }, ({ entries }) => assert.deepEqual(entries, []))
    },

    async 'names the kind of a global enhancer that has no class'() {
      const providers = [
        decorated(fenbuNest.Consume('bills')),
        global(core.APP_GUARD, { canActivate: () => true }),
      ]
      await refuses({ providers }, /skip: one of the guards that an imported module/)
    },

    async 'starts with a global filter, and with guards on methods that it does not serve'() {
      class Users {
        find() {}
        overHttp() {}
      }
      fenbuNest.Provide('users', { methods: ['find'] })(Users)
      decorate(Users, 'overHttp', common.UseGuards(Admins))
      await withNest({ providers: [Users, global(core.APP_FILTER, { catch() {} })] }, ({ app }) =>
        app.service('users').find(),
      )
    },

    async 'finds the guard of a consumer behind a wrapping decorator, in any order'() {
      const [consume, subscribe] = [fenbuNest.Consume('wrapped'), fenbuNest.Subscribe('wrapped', 'billing')]
      const guard = common.UseGuards(Admins)
      for (const decorators of [
        [consume, wrap, guard],
        [subscribe, wrap, guard],
        [wrap, consume, guard],
        [wrap, guard, consume],
        [consume, common.UseGuards({ canActivate: () => true }), wrap, guard],
      ]) {
        const providers = [decorated(...decorators)]
        await refuses({ providers }, /Admins on Billing.bill/)
        await refuses({ providers, options: { pipeline: true } }, /without its decorators \(Admins/)
      }

      await withPipeline([decorated(consume, guard, wrap)], ({ app }) =>
        assert.rejects(app.queue('wrapped').request(1), /Forbidden/),
      )
    },

    async 'finds the guard of a service behind an override, a bind or a class decorator that wraps its methods'() {
      const provided = () => {
        const type = decorated(common.UseGuards(Admins))
        fenbuNest.Provide('billing', { methods: ['bill'] })(type)
        return type
      }
      class Overriding extends provided() {
        bill() {}
      }
      class Binding extends provided() {
        bill = this.bill.bind(this)
      }
      const Wrapped = provided()
      Object.defineProperty(Wrapped.prototype, 'bill', decorate(Wrapped, 'bill', wrap))

      for (const type of [Overriding, Binding, Wrapped]) {
        await refuses({ providers: [type] }, /Admins on \w+.bill/)
        await refuses({ providers: [type], options: { pipeline: true } }, /without its decorators/)
      }
    },

    async 'refuses an enhancer on a scheduled method, but not on its class'() {
      const schedule = fenbuNest.Schedule('report', '0 3 * * *')
      const client = new Libsql(':memory:')
      for (const pipeline of [undefined, true, false]) {
        const options = { pipeline, workflows: { client } }
        const intercepted = decorated(schedule, common.UseInterceptors(Serializer))
        await refuses({ providers: [intercepted], options }, /would skip Serializer on Billing.bill/)
        const guarded = decorated(schedule, wrap, common.UseGuards(Admins))
        await refuses({ providers: [guarded], options }, /would skip Admins on Billing.bill/)
      }

      const type = common.UseGuards(Admins)(decorated(schedule))
      await withNest({ providers: [type], options: { workflows: { client } } }, () => {})
      client.close()
    },

    async 'refuses a property name in a parameter decorator'() {
      const type = decorated(fenbuNest.Consume('named'))
      common.Body('id')(type.prototype, 'bill', 0)
      await refuses({ providers: [type], options: { pipeline: true } }, /parameter 1 of Billing.bill .* "id"/)
    },
  }
}
