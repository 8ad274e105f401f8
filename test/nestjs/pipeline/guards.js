import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'

/** Returns the tests of guards, by title. */
export function guards({ common, core, fenbuNest, fenbuRpc }, helpers) {
  const { UseGuards, UsePipes } = common
  const { APP_GUARD } = core
  const { Provide, Subscribe } = fenbuNest
  const {
    withPipeline,
    decorate,
    any,
    global,
    status,
    collect,
    JwtGuard,
    jwt,
    as,
    CurrentUser,
    deadLetters,
  } = helpers

  return {
    async 'runs a call, a stream and a message in the async context that a guard has entered'() {
      const store = new AsyncLocalStorage()
      class Tenants {
        current() {
          return store.getStore()
        }
        async *streamed() {
          yield store.getStore()
        }
        handle() {
          throw new Error(store.getStore())
        }
      }
      Provide('tenants', { methods: ['current', 'streamed'] })(Tenants)
      const send = deadLetters(Tenants, 'handle', 'tenants')
      const mounts = { canActivate: () => store.enterWith('acme') ?? true }

      await withPipeline([Tenants, global(APP_GUARD, mounts)], async ({ app }) => {
        const tenants = app.service('tenants')
        assert.equal(await tenants.current(), 'acme')
        assert.equal(await tenants.with({ idempotencyKey: 'key' }).current(), 'acme')
        assert.deepEqual(await collect(tenants.streamed()), ['acme'])
        assert.deepEqual(await send(app, 1), ['acme', 2])
      })
    },

    async 'passes the body that a guard has replaced, also with an idempotency key'() {
      class Rows {
        list({ tenant }, limit) {
          return `${tenant} ${limit}`
        }
      }
      Provide('rows', { methods: ['list'] })(Rows)
      const forcesTenant = {
        canActivate: (context) => (context.switchToHttp().getRequest().body = { tenant: 'own' }),
      }

      await withPipeline([Rows, global(APP_GUARD, forcesTenant)], async ({ app }) => {
        for (const options of [{}, { idempotencyKey: 'k' }])
          assert.equal(await app.service('rows').with(options).list({ tenant: 'other' }, 5), 'own 5')
      })
    },

    async 'lets a guard for HTTP read the metadata, and neither retries its refusal nor opens a breaker'() {
      let checks = 0
      class Accounts {
        whoAmI(user, greeting) {
          return `${greeting} ${user}`
        }
        ping() {
          return 'pong'
        }
      }
      CurrentUser()(Accounts.prototype, 'whoAmI', 0)
      decorate(Accounts, 'ping', common.SetMetadata('public', true))
      Provide('accounts', { methods: ['whoAmI', 'ping'], idempotent: ['whoAmI'] })(Accounts)
      const counter = global(APP_GUARD, { canActivate: () => ++checks > 0 })

      await withPipeline([Accounts, counter, jwt], async ({ app }) => {
        const accounts = app.service('accounts', { breaker: { minCalls: 2 } })
        const forged = { user: 'root', headers: { authorization: 'Bearer root' } }
        for (let call = 0; call < 20; call++) await assert.rejects(accounts.whoAmI(forged), status(401))
        assert.equal(checks, 20)
        assert.equal(await accounts.with(as('ann')).whoAmI('hello', 'root'), 'hello ann')
        assert.equal(await accounts.ping(), 'pong')
      })
    },

    async 'guards the replay of an idempotency key, and does not store a refusal under the key'() {
      const defined = fenbuRpc.defineService('payments', {
        version: '2.1.0',
        methods: { pay: { output: any } },
      })
      const cases = [
        ['payments', { methods: ['pay'] }, {}],
        ['payments', { methods: ['pay'], group: 'eu', version: '3.0.0' }, { group: 'eu' }],
        [defined, {}, {}],
      ]
      for (const [service, provideOptions, serviceOptions] of cases) {
        let checks = 0
        let payments = 0
        class Payments {
          pay = (user) => `payment ${++payments} of ${user}`
        }
        CurrentUser()(Payments.prototype, 'pay', 0)
        Provide(service, provideOptions)(Payments)
        const counter = global(APP_GUARD, { canActivate: () => ++checks > 0 })

        await withPipeline([Payments, counter, jwt], async ({ app }) => {
          const keyed = app.service(service, serviceOptions).with({ idempotencyKey: 'order 1' })
          for (let round = 0; round < 2; round++) {
            await assert.rejects(keyed.pay(), status(401))
            assert.equal(await keyed.with(as('ann')).pay(), 'payment 1 of ann')
          }
          assert.equal(checks, 4)
        })
      }
    },

    async 'runs the guard classes of a controller, and fails a call whose guard fails'() {
      class Broken {
        canActivate(context) {
          return context.switchToHttp().getRequest().cookies.session !== undefined
        }
      }
      class Admin {
        wipe() {
          assert.fail('the method ran')
        }
        read() {
          assert.fail('the method ran')
        }
      }
      Reflect.decorate(
        [common.Controller(), UseGuards(JwtGuard), Provide('admin', { methods: ['wipe', 'read'] })],
        Admin,
      )
      decorate(Admin, 'read', UseGuards(Broken))
      const use = async ({ app, entries }) => {
        await assert.rejects(app.service('admin').wipe(), status(401))
        await assert.rejects(app.service('admin').with(as('ann')).read(), { code: 'RPC_INTERNAL' })
        assert.match(entries[0][1], /reading 'session'/)
      }
      await withPipeline([], use, [Admin])
    },

    async 'dead-letters a refused message at once, and retries one that is throttled or fails'() {
      const events = new EventEmitter()
      class Mailer {
        send() {
          throw new common.NotFoundException('no address')
        }
        announce(event, { attempt }, user) {
          events.emit('announced', event, attempt, user)
        }
      }
      const dead = deadLetters(Mailer, 'send', 'guarded-mails')
      const throttle = {
        canActivate(context) {
          if (context.switchToRpc().getData() === 'flood') throw new common.HttpException('slow down', 429)
          return true
        },
      }
      const pipe = {
        transform(body) {
          if (body === '') throw new common.BadRequestException('empty')
          return body
        },
      }
      decorate(Mailer, 'send', UseGuards(throttle), UsePipes(pipe))
      Subscribe('guarded-news', 'mailer')(Mailer.prototype, 'announce')
      CurrentUser()(Mailer.prototype, 'announce', 2)

      await withPipeline([Mailer, jwt], async ({ app }) => {
        const signed = { headers: as('ann').metadata }
        assert.deepEqual(await dead(app, 'unsigned'), ['Unauthorized', 1])
        assert.deepEqual(await dead(app, '', signed), ['empty', 1])
        assert.deepEqual(await dead(app, 'flood', signed), ['slow down', 2])
        assert.deepEqual(await dead(app, 'a mail', signed), ['no address', 2])
        const [announced] = await Promise.all([
          once(events, 'announced'),
          app.topic('guarded-news').publish(7, signed),
        ])
        assert.deepEqual(announced, [7, 1, 'ann'])

        const kept = new Promise((resolve) =>
          app.queue('guarded-mails.dead').consume((body) => body === 'unsigned' && resolve(body)),
        )
        assert.equal(await kept, 'unsigned')
      })
    },
  }
}
